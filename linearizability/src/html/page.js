// Draws the visible part of the history, and implements the controls for selecting a key, a
// position and an operation.

const get = id => document.getElementById(id);
const data = JSON.parse(get("data").textContent);
const lanes = get("lanes");
const core = new Set(data.core);
/** On a bar: so many letters are written, or if the operation proves the violation, so many. */
const [LETTERS, LETTERS_OF_PROOF] = [36, 300];
/** In the list of keys, so many letters of each are written: browsers make the list as wide as its longest line. */
const LETTERS_OF_KEY = 60;
let plan, key, current, drawnAt;

const ruler = document.createElement("canvas").getContext("2d");
ruler.font = `600 12px ${getComputedStyle(document.body).fontFamily}`;
const widthOf = text => Math.ceil(ruler.measureText(text).width);

/** A text in which what is written from right to left leaves everything around it in its place. */
const isolate = text => String(text).replace(/[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc]+(?:\s+[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc]+)*/g, "\u2068$&\u2069");

/** An element with attributes and children. */
function make(name, attributes, ...children) {
  const element = name.startsWith("svg:")
    ? document.createElementNS("http://www.w3.org/2000/svg", name.slice(4)) : document.createElement(name);
  for (const [name, value] of Object.entries(attributes)) { element.setAttribute(name, value); }
  element.append(...children.map(child => child instanceof Node ? child : isolate(child)));
  return element;
}

const style = places => Object.entries(places).map(([name, value]) => `${name}: ${value}px`).join("; ");

/** An element that stands somewhere. */
const box = (kind, places, ...children) => make("div", { class: kind, style: style(places) }, ...children);

function isCulprit({ ended }) { return ended !== null && ended === data.first_bad; }

function kind(operation) {
  const { id, invoked, ending } = operation;
  const marks = [isOpen(operation) ? "unanswered" : ending];
  if (core.has(id)) { marks.push("core"); }
  if (isCulprit(operation)) { marks.push("culprit"); }
  if (data.first_bad && data.first_bad < invoked) { marks.push("later"); }
  return marks.join(" ");
}

/** Draws what is in sight, and as much on either side, so that nothing is missing while one scrolls. */
function draw() {
  const { scrollLeft, clientWidth } = lanes;
  drawnAt = scrollLeft;
  get("slider").value = scrollLeft;
  const [from, to] = [scrollLeft - clientWidth, scrollLeft + 2 * clientWidth];
  const isNear = (left, right) => left <= to && from <= right;
  const top = operation => plan.clients.indexOf(operation.client) * LANE_HEIGHT;
  const { bad } = plan;
  const bars = plan.operations.filter(({ left, right }) => isNear(left, right)).map(operation => {
    const { id, left, right, label } = operation;
    const bar = box(`operation ${kind(operation)}`, { left, width: right - left, top: top(operation) + 4 }, make("span", {}, label));
    bar.id = `op-${id}`;
    bar.classList.toggle("current", operation === current);
    return bar;
  });
  const bands = plan.bands.filter(({ left, end }) => isNear(left, end));
  const [line, dots] = drawOrder(from, to, top);
  get("canvas").replaceChildren(
    ...bands.map(({ left, right }) => box("band", { left, width: right - left })), line, ...bars, dots,
    ...bad ? [box("first-bad", { left: bad.x })] : [],
  );
  const hasRoom = x => !bad || x + NUMBERS_APART < bad.left || bad.right < x;
  const numbers = plan.columns.filter(({ x, hasNumber }) => hasNumber && isNear(x, x) && hasRoom(x));
  const notes = bands.filter(({ row }) => row !== undefined);
  get("axis").replaceChildren(
    ...notes.map(({ text, left, end, row }) => box("note", { left, width: end - left, top: row * NOTE_HEIGHT }, make("span", {}, text))),
    ...numbers.map(({ event, x }) => box("number", { left: x }, event)),
    ...bad ? [box("first-bad-label", { left: bad.left, width: bad.right - bad.left }, bad.text)] : [],
  );
}

/** The line that leads through the places where operations took effect, and those. */
function drawOrder(from, to, top) {
  const first = plan.dots.findIndex(({ x }) => from <= x);
  const last = plan.dots.findLastIndex(({ x }) => x <= to);
  const dots = first < 0 ? [] : plan.dots.slice(Math.max(0, first - 1), last + 2);
  const points = dots.map(({ operation, x }) => [x, top(operation) + LANE_HEIGHT - 6]);
  const line = make("svg:polyline", { points: points.join(" ") });
  return [make("svg:svg", {}, line), make("svg:svg", {}, ...points.map(([cx, cy]) => make("svg:circle", { cx, cy, r: 3.5 })))];
}

/** The whole history, on a strip. What is too short to be seen is left out. */
function drawOverview() {
  const seen = plan.width / 2000;
  const paths = { band: "", unanswered: "", answered: "", core: "" };
  const edges = new Map();
  for (const { left, right } of plan.bands) { paths.band += `M${left} 0H${Math.max(right, left + seen)}V${plan.clients.length}H${left}z`; }
  for (const operation of plan.operations) {
    const { id, client, left, right } = operation;
    if (core.has(id) || (edges.get(client) || 0) + seen <= right) {
      const lane = plan.clients.indexOf(client) + 0.5;
      paths[core.has(id) ? "core" : isOpen(operation) ? "unanswered" : "answered"] += `M${left} ${lane}H${Math.max(right, left + seen)}`;
      edges.set(client, right);
    }
  }
  if (plan.bad) { paths["first-bad"] = `M${plan.bad.x} 0V${plan.clients.length}`; }
  const strip = get("overview").querySelector("svg");
  strip.setAttribute("viewBox", `0 0 ${plan.width} ${plan.clients.length}`);
  strip.replaceChildren(...Object.entries(paths).map(([kind, d]) => make("svg:path", { class: kind, d })));
}

/** Fits the frame on the strip to what is in sight. */
function frame() {
  const hidden = lanes.scrollWidth - lanes.clientWidth;
  get("overview").hidden = hidden <= 0;
  get("slider").max = hidden;
  const part = (plan.width - hidden) / plan.width;
  get("overview").style.setProperty("--frame", `${Math.max(14, part * get("slider").clientWidth)}px`);
}

/** A time in nanoseconds, as seconds, or as a date if it counts from 1970. */
function moment(nanoseconds) {
  return nanoseconds < 1e17 ? `${(nanoseconds / 1e9).toLocaleString("en", { maximumFractionDigits: 9 })} s`
    : new Date(nanoseconds / 1e6).toISOString().replace("T", " ").replace("Z", "");
}

/** The notes that were true while an operation was in progress. */
function meanwhile({ left, right }) {
  return plan.bands.filter(band => band.left <= right && left <= band.right).map(({ text }) => text);
}

function describe(operation) {
  const { id, client, input, invoked, invoked_at_ns: invokedAt, ending, ended, ended_at_ns: endedAt, output } = operation;
  const at = (event, time) => `event ${event}${time > 0 ? `, ${moment(time)}` : ""}`;
  const end = {
    open: "never got a response",
    abandoned: `timed out at event ${ended}; it may take effect at any later time, or never`,
    failed: `failed at event ${ended} and had no effect`,
    answered: `completed at ${at(ended, endedAt)}: ${output}`,
  };
  const lines = [`invoked at ${at(invoked, invokedAt)}`, end[ending]];
  const dot = plan.dots.find(dot => dot.operation === operation);
  if (dot) { lines.push(`position ${dot.place} in the linearization order`); }
  if (isCulprit(operation)) { lines.push("no order of the operations explains this result"); }
  else if (core.has(id)) { lines.push("one of the operations that prove the violation"); }
  const notes = meanwhile(operation);
  if (notes.length) { lines.push(`meanwhile: ${notes.join("; ")}`); }
  get("detail").replaceChildren(make("h2", {}, `op ${id}, ${client}: ${input}`), isolate(lines.join("\n")));
}

/** Goes to an operation, and brings it in sight. */
function go(operation) {
  current = operation;
  const { left, right } = operation;
  const room = lanes.clientWidth - get("clients").offsetWidth;
  if (left < lanes.scrollLeft || lanes.scrollLeft + room < right) {
    // If it is too long, its end says more than its beginning.
    lanes.scrollLeft = room < right - left ? right - room + 20 : (left + right - room) / 2;
  }
  const top = plan.clients.indexOf(operation.client) * LANE_HEIGHT;
  const height = lanes.clientHeight - get("axis").offsetHeight;
  if (top < lanes.scrollTop || lanes.scrollTop + height < top + LANE_HEIGHT) { lanes.scrollTop = top - height / 2; }
  draw();
  describe(operation);
  for (const line of get("story").children) { line.classList.toggle("current", line.dataset.operation === String(operation.id)); }
  window.history.replaceState(null, "", `#${new URLSearchParams({ op: operation.id, key })}`);
}

/** What is wrong, or the last operation. */
function end() {
  const { operations } = plan;
  return operations.find(isCulprit) || operations.find(({ id }) => core.has(id)) || operations[operations.length - 1];
}

/** Shows the operations on a key alone, or if it is empty, all. */
function show(wanted) {
  key = wanted;
  get("key").value = key;
  const isShown = ({ keys }) => key === "" || !keys.length || keys.includes(key);
  plan = layOut(data.operations.filter(isShown), data, widthOf);
  get("axis").style.cssText = style({ width: plan.width, height: plan.rows * NOTE_HEIGHT + 22 });
  get("canvas").style.cssText = style({ width: plan.width, height: plan.clients.length * LANE_HEIGHT });
  get("clients").replaceChildren(...plan.clients.map(client => make("div", {}, client)));
  lanes.style.setProperty("--names", `${get("clients").offsetWidth}px`);
  drawOverview();
  frame();
}

/** To what the address names, or to what is wrong. If the address names no key, the violated one is shown first. */
function follow() {
  const wanted = new URLSearchParams(location.hash.slice(1));
  const operation = data.operations.find(({ id }) => id === Number(wanted.get("op")));
  const named = wanted.get("key") ?? key ?? (data.violated_keys.length === 1 ? data.violated_keys[0] : "");
  const isThere = Array.from(get("key").options).some(({ value }) => value === named);
  show(isThere && (!operation || !operation.keys.length || operation.keys.includes(named)) ? named : "");
  go(operation || (data.first_bad ? end() : plan.operations[0]));
}

/** The operation of the client above or below that began last before this one. */
function beside(step) {
  const client = plan.clients[plan.clients.indexOf(current.client) + step];
  const there = plan.operations.filter(operation => operation.client === client);
  return there.findLast(({ left }) => left <= current.left) || there[0] || current;
}

const next = step => plan.operations[plan.operations.indexOf(current) + step] || current;
const keys = {
  ArrowRight: () => go(next(1)),
  ArrowLeft: () => go(next(-1)),
  ArrowDown: () => go(beside(1)),
  ArrowUp: () => go(beside(-1)),
  Home: () => go(plan.operations[0]),
  End: () => go(end()),
};
document.addEventListener("keydown", event => {
  // What has the focus may want the key itself.
  if (event.ctrlKey || event.altKey || event.metaKey || event.target.matches("select, #detail")) { return; }
  if (keys[event.key]) {
    event.preventDefault();
    keys[event.key]();
  }
});

lanes.onscroll = () => {
  get("slider").value = lanes.scrollLeft;
  if (lanes.clientWidth / 2 < Math.abs(lanes.scrollLeft - drawnAt)) { requestAnimationFrame(draw); }
};
get("slider").oninput = () => { lanes.scrollLeft = get("slider").value; draw(); };
const under = event => {
  const bar = event.target.closest(".operation");
  return bar && plan.operations.find(({ id }) => bar.id === `op-${id}`);
};
get("canvas").onpointerover = event => describe(under(event) || current);
get("canvas").onpointerleave = () => describe(current);
get("canvas").onclick = event => { if (under(event)) { go(under(event)); } };
get("wrong").onclick = () => go(end());
get("key").onchange = () => { show(get("key").value); go(plan.operations.includes(current) ? current : end()); };
window.onhashchange = follow;
window.onresize = () => { frame(); draw(); };

/** What can be shown alone, keys with a violation first. */
function keyOptions() {
  const counts = new Map();
  for (const name of data.operations.flatMap(({ keys }) => keys)) { counts.set(name, (counts.get(name) || 0) + 1); }
  const rank = name => (data.violated_keys.includes(name) ? 0 : 1);
  const { compare } = new Intl.Collator("en", { numeric: true });
  const names = Array.from(counts.keys()).sort((one, other) => rank(one) - rank(other) || compare(one, other));
  get("filter").hidden = names.length < 2;
  const short = name => (name.length <= LETTERS_OF_KEY ? name : `${name.slice(0, LETTERS_OF_KEY - 16)}…${name.slice(-15)}`);
  const text = name => `${short(name)}: ${rank(name) ? "" : "violation, "}${counts.get(name)} operations`;
  return [make("option", { value: "" }, `all ${names.length} keys`), ...names.map(name => make("option", { value: name }, text(name)))];
}

for (const operation of data.operations) {
  operation.label = label(operation, core.has(operation.id) ? LETTERS_OF_PROOF : LETTERS);
  operation.room = widthOf(operation.label) + 16;
}
const { all, answered, unanswered, failed } = data.counts;
const some = data.operations.length < all ? `; ${data.operations.length} are shown` : "";
get("counts").textContent = `${all} operations: ${answered} completed, ${unanswered} without a response, ${failed} failed${some}`;
document.body.className = data.verdict;
get("verdict").textContent = data.verdict;
get("reason").textContent = isolate(data.reason[0].toUpperCase() + data.reason.slice(1));
document.querySelector("h1").textContent = isolate(document.querySelector("h1").textContent);
get("remarks").textContent = isolate(data.remarks.join(" "));
get("how").hidden = !data.story.length;
get("wrong").hidden = !data.first_bad;
get("story").append(...data.story.map(({ text, operation, is_named: isNamed }) => {
  const link = operation === null ? text : make("a", { href: `#op=${operation}` }, text);
  return make("li", { "data-operation": operation, class: isNamed ? "named" : "" }, link);
}));
get("key").append(...keyOptions());
follow();
