// Implements the controls for selecting a run, moving between events, and searching.

const get = id => document.getElementById(id);
const given = JSON.parse(get("data").textContent);
/** Two runs that differ are two pages like this one, in frames. In such a frame: which of them. */
const side = new URLSearchParams(location.search).get("side");
const report = JSON.parse(get("findings").textContent);
const runs = side ? [given[side - 1]] : given.concat(report?.findings.failures.flatMap(({ trace }) => trace ?? []) ?? []);
const hasTable = Boolean(runs[0]?.row);
const hasListing = hasTable || Boolean(report);
let drawn, grid, lanes, strip, milestones, moment, hits;

/** A length of time from the beginning of a run. */
function clock(nanoseconds) { return `${(nanoseconds / 1e9).toFixed(3)} s`; }

/** Where a moment comes from: from the sending of what arrived in it, or from the last change of the same server. */
function cause({ place, things, sent }) {
  const message = things.find(({ from, sentIn }) => from && sentIn.place !== place);
  if (message) { return { to: message.sentIn, words: "sent in" }; }
  const [thing] = things;
  const server = thing ? thing.server || (thing.action && actsOn(thing.action).server) : number(sent[0].from, "n");
  const earlier = drawn.moments.slice(0, place).reverse();
  const to = earlier.find(({ before, servers }) => before[server - 1] !== servers[server - 1]);
  return to ? { to, words: `previous change on n${server}:` } : null;
}

function link(to, text) {
  const element = make("a", { href: address(to) }, text);
  // Several moments may have the same event, and the address names the first.
  element.onclick = event => {
    event.preventDefault();
    go(to, true);
  };
  return element;
}

function address({ event }) {
  const run = runs.indexOf(drawn.run);
  return `#event=${event}${run === runs.length - 1 ? "" : `&run=${run + 1}`}`;
}

function describe(of) {
  const lines = of.headings.concat(withLines(of));
  // What a violation says further stands above.
  const texts = lines.map(({ kind, level, text }) => make("li", { class: level || kind }, text.split("\n")[0]));
  if (of.sent.length) { texts.push(make("li", { class: "sends" }, sends(of))); }
  const before = cause(of);
  const links = make("p", { class: "links" });
  if (before) { links.append(link(before.to, `← ${before.words} event ${before.to.event}`), " "); }
  const after = Array.from(new Set(of.sent.filter(({ kind }) => kind === "message").map(({ event }) => event)));
  if (after.length) {
    links.append("leads to ", ...after.slice(0, 8).flatMap(event => [link(drawn.byEvent.get(event), String(event)), " "]));
  }
  get("detail").replaceChildren(make("h2", {}, `Event ${of.event} `, make("small", {}, of.time ? clock(of.time) : "")), make("ul", {}, ...texts), links);
}

/** Goes to a moment. `opens`: even if it is folded away. */
function go(to, opens) {
  moment = to;
  get("slider").value = to.place;
  get("slider").setAttribute("aria-valuetext", `event ${to.event}, ${clock(to.time)}`);
  // The height of the grid decides how much room the lanes have.
  grid.show(to);
  lanes.show(to, opens);
  strip.show(to);
  describe(to);
  showServers(get("servers"), to);
  for (const line of get("story").querySelectorAll("li")) {
    line.classList.toggle("current", line.dataset.place === String(to.place));
  }
  window.history.replaceState(null, "", address(to));
}

/** The event that broke something, or from which on two runs differ, or the last one. */
function end() {
  const { opens_at: opensAt } = drawn.run;
  if (opensAt !== null) { return drawn.moments.find(({ event }) => opensAt <= event) || drawn.moments[drawn.moments.length - 1]; }
  return drawn.violation?.moment || drawn.moments[drawn.moments.length - 1];
}

function showRun(run) {
  // Something must remain to be shown.
  const segments = run.is_service && run.trace.some(thing => !isSegment(thing) && !isHeading(thing)) ? run.trace.filter(isSegment).length : 0;
  get("segments").parentElement.hidden = !segments;
  get("segment-count").textContent = counted(segments, "TCP segment");
  get("search").placeholder = run.is_service ? "Search: error, c1 #2" : "Search: 2@5, t4, c1 #2";
  drawn = makeHistory(run, !segments || get("segments").checked);
  get("run").value = runs.indexOf(run);
  const verdict = { pass: "passed", fail: run.check, inconclusive: "inconclusive", differs: "differs" }[run.verdict];
  get("verdict").className = run.verdict;
  get("verdict").textContent = verdict;
  const message = (run.message || "No violations found.").split("\n");
  const [first, ...rest] = run.headline ? [run.headline, ...message] : message;
  get("message").textContent = first;
  get("more").textContent = rest.join("\n");
  get("promise").textContent = run.promise ? `Invariant: ${run.promise}` : "";
  const lines = run.story.map(({ text, is_step: isStep, place }) => {
    const { moment: to, step } = place === null ? {} : run.trace[place];
    const attributes = { class: isStep ? "step" : "", "data-place": to ? to.place : null };
    return make("li", attributes, ...to ? [link(to, text.trim())] : explained(text.trim(), step));
  });
  get("story").replaceChildren(...lines);
  get("how").hidden = !lines.length;
  get("story").scrollTop = get("story").scrollHeight;
  get("settings").textContent = run.settings ? `Settings: ${run.settings}` : "";
  const { recovery } = drawn;
  get("recovery").replaceChildren(recovery ? link(recovery, `recovery begins at event ${recovery.event}, ${clock(recovery.time)}`)
    : run.annotations ? "ends before any recovery phase" : "");
  get("slider").max = drawn.moments.length - 1;
  get("wrong").textContent = { fail: "Go to violation", differs: "Go to difference" }[run.verdict] || "Go to end";
  get("copy").hidden = !run.scenario && !run.command;
  get("copy").textContent = run.scenario ? "Copy scenario up to this point" : "Copy command to reproduce";
  grid = makeGrid(drawn);
  const overview = makeOverview(drawn);
  milestones = overview.milestones;
  strip = makeStrip(get("strip"), drawn, overview.tracks, chosen => go(chosen, true));
  lanes = makeLanes(get("lanes"), drawn, chosen => go(chosen, true));
  hits = [];
  look();
}

/** A scenario that ends with the step of this moment. It has to claim something, so it claims a term that was reached there. */
function scenarioUpTo({ place }) {
  const { script, then, end } = drawn.run.scenario;
  const count = headings => headings.filter(({ kind }) => kind === "step").length;
  const next = drawn.moments.find(({ place: later, headings }) => place < later && count(headings));
  const moments = next ? drawn.moments.slice(0, next.place) : drawn.moments;
  const steps = moments.reduce((sum, { headings }) => sum + count(headings), next ? 0 : count(drawn.headings));
  const up = moments[moments.length - 1].servers.find(({ role, showsState }) => role && showsState);
  const claim = up ? `,\n        expect(term(n${up.id}, ${up.term}))` : "";
  return script.concat(then).slice(0, Math.max(1, steps)).join("") + claim + end;
}

/** Whether a text has all these words in it. A number is meant whole: t4 is not t40. */
function finder(query) {
  const words = query.toLowerCase().split(/\s+/).filter(Boolean).map(word => {
    const plain = word.replace(/[.*+?^${}()|[\]\\]/g, "\\$&");
    return new RegExp(/\d$/.test(word) ? `(?<![a-z0-9])${plain}(?!\\d)` : plain);
  });
  return text => words.every(word => word.test(text));
}

/** Looks for what stands in the field. */
function look() {
  const query = get("search").value;
  const finds = finder(query);
  const texts = ({ headings, things }) => headings.concat(things).some(({ text }) => finds(text.toLowerCase()));
  hits = query.trim() ? drawn.moments.filter(texts) : [];
  lanes.mark(hits);
  get("hits").textContent = query.trim() ? `${hits.length} events` : "";
}

/** Goes to the next hit, or to the one before. */
function nextHit(step) {
  const next = step < 0
    ? hits.filter(({ place }) => place < moment.place).pop() || hits[hits.length - 1]
    : hits.find(({ place }) => moment.place < place) || hits[0];
  if (next) {
    go(next, true);
    get("hits").textContent = `${hits.indexOf(next) + 1} of ${hits.length}`;
  }
}

async function copy() {
  const text = drawn.run.scenario ? scenarioUpTo(moment) : drawn.run.command;
  get("copied").value = text;
  try {
    await navigator.clipboard.writeText(text);
    get("copied").hidden = true;
    get("said").textContent = "Copied.";
  } catch {
    // A page from a file may not be allowed to.
    get("copied").hidden = false;
    get("copied").select();
    get("said").textContent = "Press Ctrl+C to copy.";
  }
}

/** To what the address names, or to the table, or to what is wrong. */
function follow() {
  if (document.body.classList.toggle("listing", hasListing && !(runs.length && /^#(run|event)=/.test(location.hash)))) {
    drawn = null;
    return;
  }
  const wanted = new URLSearchParams(location.hash.slice(1));
  const event = wanted.get("event");
  // The events of a run are numbered as in its trace; the whole run stands last.
  const run = runs[wanted.has("run") ? Number(wanted.get("run")) - 1 : event === null ? 0 : runs.length - 1] || runs[0];
  if (!drawn || drawn.run !== run) { showRun(run); }
  const named = drawn.moments.find(other => Number(event) <= other.event);
  go(event === null ? end() : named || end(), true);
}

const keys = {
  ArrowRight: () => go(lanes.beside(moment, 1)),
  ArrowDown: () => go(lanes.beside(moment, 1)),
  ArrowLeft: () => go(lanes.beside(moment, -1)),
  ArrowUp: () => go(lanes.beside(moment, -1)),
  Home: () => go(drawn.moments[0]),
  End: () => go(end()),
  Enter: () => go(moment, true),
  c: () => { const before = cause(moment); if (before) { go(before.to, true); } },
  n: () => go(milestones.find(({ place }) => moment.place < place) || moment, true),
  p: () => go(milestones.findLast(({ place }) => place < moment.place) || moment, true),
  "/": () => get("search").focus(),
};

document.addEventListener("keydown", event => {
  // What has the focus may want the key itself.
  const isTaken = event.target.matches("input[type=search], select, textarea")
    || (event.key === "Enter" && event.target.matches("button, a, summary"));
  if (!drawn || event.ctrlKey || event.altKey || event.metaKey || isTaken) { return; }
  if (keys[event.key]) {
    event.preventDefault();
    keys[event.key]();
  }
});
get("slider").oninput = () => go(drawn.moments[get("slider").value]);
get("back").onclick = keys.ArrowLeft;
get("on").onclick = keys.ArrowRight;
get("wrong").onclick = () => go(end(), true);
get("copy").onclick = copy;
get("segments").onchange = () => {
  showRun(drawn.run);
  go(drawn.moments.findLast(({ event }) => event <= moment.event) || drawn.moments[0], true);
};
get("search").oninput = look;
get("search").onkeydown = event => {
  if (event.key === "Enter") { nextHit(event.shiftKey ? -1 : 1); }
  if (event.key === "Escape") { get("lanes").focus(); }
};
get("run").append(...runs.map(({ name, row, trace }, place) =>
  make("option", { value: place, disabled: hasListing && !trace.length }, row ? `${row.result}: ${name}` : name)));
get("all").hidden = !hasListing;
if (report) { get("report").append(...makeReport(report, runs)); }
if (hasTable) { get("table").append(...makeTable(given)); }
get("run").parentElement.hidden = runs.length === 1;
get("run").onchange = () => { showRun(runs[get("run").value]); go(end(), true); };
if (side || report || runs[0].opens_at === null) {
  if (side) { document.querySelector("h1").textContent = runs[0].name; }
  window.onhashchange = follow;
  window.onresize = () => drawn && lanes.draw();
  // The strip's width also changes when it is expanded, and when a scroll bar appears.
  new ResizeObserver(() => drawn && strip.draw()).observe(get("strip"));
  new ResizeObserver(() => drawn && grid.draw()).observe(get("logs-title"));
  follow();
} else {
  const frames = runs.map(({ name }, place) => make("iframe", { src: `?side=${place + 1}`, title: name }));
  document.body.replaceChildren(document.querySelector("h1"), make("div", { id: "sides" }, ...frames));
}
