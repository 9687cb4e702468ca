// Lets the page of a diff run a function in one of its frames. This script is in the frames too.
if (side) {
  addEventListener("message", ({ data }) => {
    if (data.source) { parent.postMessage({ answer: eval(data.source)() }, "*"); }
  });
  return;
}
const frames = all("iframe");
await Promise.all(frames.map(frame => new Promise(done => frame.addEventListener("load", done))));
const inSide = (place, act) => new Promise(done => {
  onmessage = ({ data }) => { if (typeof data === "object") { done(data.answer); } };
  frames[place].contentWindow.postMessage({ source: String(act) }, "*");
});
/** Runs a function in both frames, once they have received each other's messages. */
const inBoth = async act => {
  await new Promise(done => setTimeout(done, 500));
  return [await inSide(0, act), await inSide(1, act)];
};
const areEqual = ([one, other]) => one === other;
