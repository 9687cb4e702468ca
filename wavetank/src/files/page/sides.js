// Shows two runs side by side, each in a frame, and moves them together.
//
// Frames of a local file cannot reach each other or their page, so they send messages through a port:
//
// - `address`: the frame now shows this address. The page keeps it in its own address.
// - `distance` and `top`: the reader has selected the moment at this distance from the difference, and its row is
//   this many pixels below the top of the lanes.
// - `scrolled`: the reader has scrolled the lanes by this many pixels.

/** The names under which the page's address has the addresses of its frames. */
const SIDE_NAMES = ["left", "right"];

/** Names the difference, with a line for each run. */
function describeDifference(runs) {
  const texts = differenceInWords(runs);
  const lines = runs.flatMap(({ name }, place) => [
    make("dt", {}, name),
    make("dd", {}, ...withMarks(texts[place], texts[1 - place])),
  ]);
  return make("section", { id: "difference" }, make("h2", {}, "First difference"), make("dl", {}, ...lines));
}

/** Replaces the content of the page by the difference, and a frame for each run. */
function showSides(runs) {
  const addresses = new URLSearchParams(location.hash.slice(1));
  const ports = [];
  const relay = (place, message) => {
    if (message.address === undefined) {
      ports[1 - place]?.postMessage(message);
      return;
    }
    addresses.set(SIDE_NAMES[place], message.address.slice(1));
    window.history.replaceState(null, "", `#${addresses}`);
  };
  const frames = runs.map(({ name }, place) => {
    const address = addresses.get(SIDE_NAMES[place]) ?? "";
    const frame = make("iframe", { src: `?side=${place + 1}#${address}`, title: name });
    frame.onload = () => {
      const { port1, port2 } = new MessageChannel();
      port1.onmessage = ({ data }) => relay(place, data);
      ports[place] = port1;
      frame.contentWindow.postMessage("port", "*", [port2]);
    };
    return frame;
  });
  // The frames read their addresses only when they are made.
  window.onhashchange = () => location.reload();
  document.body.replaceChildren(document.querySelector("h1"), describeDifference(runs), make("div", { id: "sides" }, ...frames));
}

/**
 * Connects a frame with the other one.
 * @param {Element} scroller the element that scrolls the lanes
 * @param {(distance: number) => void} select selects the moment at a distance from the difference
 */
function connectSide(scroller, select) {
  let port = null;
  // Whether the other frame has caused the current move, which must not be sent back to it.
  let isFollowing = false;
  // Any scrolling away from this position is the reader's.
  let knownTop = 0;
  const selectedTop = () => scroller.querySelector(".row.current").offsetTop - scroller.scrollTop;

  function follow({ distance, top, scrolled }) {
    if (scrolled === undefined) {
      isFollowing = true;
      select(distance);
      isFollowing = false;
    }
    scroller.scrollTop += scrolled ?? selectedTop() - top;
    knownTop = scroller.scrollTop;
  }

  addEventListener("message", ({ data, source, ports }) => {
    if (source !== parent || data !== "port") { return; }
    [port] = ports;
    port.onmessage = event => follow(event.data);
  });
  scroller.addEventListener("scroll", () => {
    const scrolled = scroller.scrollTop - knownTop;
    knownTop = scroller.scrollTop;
    if (scrolled) { port?.postMessage({ scrolled }); }
  });
  return {
    /** Reports that this frame now shows the moment at a distance from the difference. */
    moved(address, distance) {
      knownTop = scroller.scrollTop;
      port?.postMessage({ address });
      if (!isFollowing) { port?.postMessage({ distance, top: selectedTop() }); }
    },
  };
}
