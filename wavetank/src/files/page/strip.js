// Draws the tracks of a whole run from left to right. All shapes of one look in a track are one path, so a long run
// needs no more elements than a short one.

const TRACK_HEIGHT = 14;
/** A click within this many pixels of a mark, or of the start of a period, selects it. */
const SNAP_PIXELS = 6;
/** The least distance between two labels of the axis. */
const LABEL_PIXELS = 70;
const PERIOD_HEIGHTS = { up: 4, down: 1 };

/** Time stands still under manual scheduling, so the axis counts events if a third of them happen at one time. */
function makeAxis({ moments, run }) {
  const third = Math.ceil(moments.length / 3);
  const standsStill = moments.some(({ time }, place) => time === moments[place + third]?.time);
  const isTimed = 0 < moments.at(-1).time && (run.is_service || !standsStill);
  const of = moment => isTimed ? moment.time : moment.event;
  const length = Math.max(1, of(moments.at(-1)));
  const duration = value => length < 1e9 ? `${value / 1e6} ms` : `${value / 1e9} s`;
  return { of, length, label: isTimed ? duration : value => `event ${value}` };
}

/** Round values that fit along an axis. */
function axisLabels({ length, label }, width) {
  const least = Math.max(1, length * LABEL_PIXELS / width);
  const step = [1, 2, 5, 10].map(factor => factor * 10 ** Math.floor(Math.log10(least))).find(round => least <= round);
  const labels = [];
  for (let value = 0; value < length; value += step) {
    labels.push(make("span", { style: `left: ${100 * value / length}%` }, label(value)));
  }
  return labels;
}

/** Removes the labels that would be clipped or would overlap. Their widths depend on the font. */
function dropCrowdedLabels(axis) {
  const { left: start, right: end } = axis.getBoundingClientRect();
  let freeFrom = start;
  for (const label of Array.from(axis.children)) {
    const { left, right } = label.getBoundingClientRect();
    if (left < freeFrom || end < right) {
      label.remove();
    } else {
      freeFrom = right;
    }
  }
}

function drawTrack({ name, periods, marks }, x, width) {
  const shapes = new Map();
  const add = (look, shape) => shapes.set(look, (shapes.get(look) || new Set()).add(shape));
  const bar = (left, right, height) => `M${left} ${(TRACK_HEIGHT - height) / 2}H${right}v${height}H${left}z`;
  for (const { moment, until, look } of periods) {
    add(look, bar(x(moment), Math.max(x(moment) + 1, until ? x(until) : width), PERIOD_HEIGHTS[look] || 10));
  }
  for (const { moment, look } of marks) {
    add(look, look === "fault" ? `M${x(moment) - 5} 1h10l-5 11z` : bar(x(moment) - 1, x(moment) + 1, 10));
  }
  const paths = Array.from(shapes, ([look, parts]) => make("svg:path", { class: look, d: Array.from(parts).join("") }));
  return make("svg:svg", { "data-track": name, height: TRACK_HEIGHT }, ...paths);
}

/** The last moment that is reached, or else the first. It is a binary search, since it runs whenever the pointer moves. */
function lastReached(moments, isReached) {
  let [low, high] = [0, moments.length];
  while (low + 1 < high) {
    const middle = Math.floor((low + high) / 2);
    if (isReached(moments[middle])) { low = middle; } else { high = middle; }
  }
  return moments[low];
}

/** The strip in an element. `choose` gets the moment that was clicked on. */
function makeStrip(element, history, tracks, choose) {
  const axis = makeAxis(history);
  const names = tracks.map(({ name }) => make("div", {}, name));
  const plot = make("div", { class: "plot" });
  const cursor = make("div", { class: "cursor" });
  const { moment: violation, stall } = history.violation ?? {};
  element.replaceChildren(make("div", { class: "names" }, ...names), plot);
  element.style.setProperty("--track-height", `${TRACK_HEIGHT}px`);
  const share = moment => axis.of(moment) / axis.length;

  function drawStall({ server, from, until }) {
    const style = `left: ${100 * share(from)}%; right: ${100 - 100 * share(until)}%; top: ${(server - 1) * TRACK_HEIGHT}px`;
    return make("div", { class: "stall", style });
  }

  function draw() {
    const width = plot.clientWidth;
    if (!width) { return; }
    const labels = make("div", { class: "axis" }, ...axisLabels(axis, width));
    plot.replaceChildren(
      ...tracks.map(track => drawTrack(track, moment => Math.round(share(moment) * width), width)),
      labels,
      history.recovery ? make("div", { class: "recovering", style: `left: ${100 * share(history.recovery)}%` }) : "",
      stall ? drawStall(stall) : "",
      violation ? make("div", { class: "broken", style: `left: ${100 * share(violation)}%` }) : "",
      cursor,
    );
    dropCrowdedLabels(labels);
  }

  /** The moment under the pointer, and what the track shows there. */
  function pointedAt({ clientX, clientY }) {
    const { left, top, width } = plot.getBoundingClientRect();
    const offset = moment => left + share(moment) * width - clientX;
    const distance = ({ moment }) => Math.abs(offset(moment));
    const nearest = items => items.filter(item => distance(item) <= SNAP_PIXELS).sort((one, other) => distance(one) - distance(other))[0];
    const { marks = [], periods = [] } = tracks[Math.floor((clientY - top) / TRACK_HEIGHT)] || {};
    // The nearest moment may be a later one, in which the servers no longer are as the strip shows them here.
    const moment = lastReached(history.moments, other => offset(other) <= 1);
    return nearest(marks) || nearest(periods) || { moment, words: periods.findLast(period => period.moment.place <= moment.place)?.words };
  }

  plot.onclick = event => choose(pointedAt(event).moment);
  plot.onmousemove = event => { plot.title = pointedAt(event).words || ""; };
  draw();
  return { draw, show(moment) { cursor.style.left = `${100 * share(moment)}%`; } };
}
