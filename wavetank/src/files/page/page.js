// Implements the controls for selecting a run, moving between events, and searching.

const get = id => document.getElementById(id);
const given = JSON.parse(get("data").textContent);
/** Two runs that differ are two pages like this one, in frames. In such a frame: which of them. */
const side = new URLSearchParams(location.search).get("side");
const report = JSON.parse(get("findings").textContent);
if (side) { noteDifference(given); }
const runs = side ? [given[side - 1]] : given.concat(report?.findings.failures.flatMap(({ trace }) => trace ?? []) ?? []);
const hasTable = Boolean(runs[0]?.row);
const hasListing = hasTable || Boolean(report);
let drawn, grid, lanes, strip, story, milestones, moment, findMoments, hits;
/** Where the reader left the report or the table: how far it was scrolled, and what had the focus. */
let leftListingAt = null;
/** In a frame: the connection to the frame of the other run. */
const otherSide = side ? connectSide(get("lanes"), goFromDifference) : null;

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
  // The address dates from when the link was made, and the reader may have chosen a server since.
  element.onclick = event => {
    event.preventDefault();
    jump(to);
  };
  return element;
}

/** The server to which the list is limited, or 0. */
function chosenServer() { return Number(get("only").value); }

/** The moments that share the number of an event. Steps that only drop a message have no number of their own. */
function momentsOf(event) {
  const first = drawn.byEvent.get(event)?.place;
  let end = first;
  while (drawn.moments[end]?.event === event) { end += 1; }
  return first === undefined ? [] : drawn.moments.slice(first, end);
}

/** Names a moment, and all settings that decide which rows there are. Defaults are left out. */
function address(of) {
  const parameters = new URLSearchParams({ event: of.event });
  const row = momentsOf(of.event).indexOf(of) + 1;
  const run = runs.indexOf(drawn.run) + 1;
  if (1 < row) { parameters.set("row", row); }
  if (run < runs.length) { parameters.set("run", run); }
  if (chosenServer()) { parameters.set("server", chosenServer()); }
  if (get("segments").checked) { parameters.set("segments", "shown"); }
  return `#${parameters}`;
}

function describe(of) {
  const lines = of.headings.concat(withLines(of));
  // What a violation says further stands above.
  const texts = lines.map(line => make("li", { class: line.level || line.kind }, ...markedText(line)));
  if (of.sent.length) { texts.push(make("li", { class: "sends" }, sends(of))); }
  const before = cause(of);
  const links = make("p", { class: "links" });
  if (before) { links.append(link(before.to, `← ${before.words} event ${before.to.event}`), " "); }
  const after = Array.from(new Set(of.sent.filter(({ kind }) => kind === "message").map(({ event }) => event)));
  if (after.length) {
    links.append("leads to ", ...after.slice(0, 8).flatMap(event => [link(drawn.byEvent.get(event), String(event)), " "]));
  }
  const notes = [of.time && clock(of.time), ...new Set(topicsAt(of).map(({ noun }) => noun))].filter(Boolean);
  const heading = make("h2", {}, `Event ${of.event} `, make("small", {}, notes.join(", ")));
  replaceKeepingFocus(get("detail"), heading, make("ul", {}, ...texts), links);
}

/** Goes to a moment, and unfolds it. Only the arrow keys select a fold as a whole, so that they get past it quickly. */
function go(to, opens = true) {
  moment = to;
  forgetCopy();
  get("copied").hidden = true;
  get("slider").value = to.place;
  get("slider").setAttribute("aria-valuetext", `event ${to.event}, ${clock(to.time)}`);
  // The height of the grid decides how much room the lanes have.
  grid.show(to);
  lanes.show(to, opens);
  strip.show(to);
  describe(to);
  showServers(get("servers"), to);
  story.show(to);
  window.history.replaceState(null, "", address(to));
  otherSide?.moved(address(to), to.place - end().place);
}

/** Goes to a moment so that the browser's Back button returns. Single steps are not kept, or Back would have to undo each. */
function jump(to) {
  if (to !== moment) { window.history.pushState(null, "", address(to)); }
  go(to);
}

/** Goes to the moment at a distance from the difference, or as near to it as the run reaches. */
function goFromDifference(distance) {
  const place = Math.min(end().place + distance, drawn.moments.length - 1);
  go(drawn.moments[Math.max(0, place)]);
}

/** The event that broke something, or from which on two runs differ, or the last one. */
function end() {
  const { opens_at: opensAt, trace } = drawn.run;
  const different = side && trace.find(isDifferent)?.moment;
  if (different) { return different; }
  if (opensAt !== null) { return drawn.moments.find(({ event }) => opensAt <= event) || drawn.moments[drawn.moments.length - 1]; }
  return drawn.violation?.moment || drawn.moments[drawn.moments.length - 1];
}

function showRun(run) {
  // Something must remain to be shown.
  const segments = run.is_service && run.trace.some(thing => !isSegment(thing) && !isHeading(thing)) ? run.trace.filter(isSegment).length : 0;
  get("segments").parentElement.hidden = !segments;
  get("segment-count").textContent = counted(segments, "TCP segment");
  const examples = run.is_service ? "crash, error, c1 #2" : "election, 2@5, c1 #2";
  // A frame has no room for examples.
  get("search").placeholder = side ? "Search" : `Search: ${examples}`;
  drawn = makeHistory(run, !segments || get("segments").checked);
  get("run").value = runs.indexOf(run);
  const servers = Array.from({ length: drawn.size }, (_, place) => make("option", { value: place + 1 }, `only n${place + 1}`));
  get("only").replaceChildren(make("option", { value: 0 }, "all servers"), ...servers);
  const verdict = run.own_verdict ?? run.verdict;
  get("verdict").className = verdict;
  get("verdict").textContent = { pass: "passed", fail: run.check ?? "failed" }[verdict] ?? verdict;
  const message = (run.message || "No violations found.").split("\n");
  const [first, ...rest] = run.headline ? [run.headline, ...message] : message;
  get("message").textContent = first;
  get("more").textContent = rest.join("\n");
  get("promise").textContent = run.promise ? `Invariant: ${run.promise}` : "";
  const lines = storyLines(drawn);
  story = makeStory(get("story"), lines);
  get("how").hidden = !lines.length;
  get("settings").textContent = run.settings ? `Settings: ${run.settings}` : "";
  // Without annotations the counts would lack the elections.
  const seen = run.annotations && countTopics(drawn.moments);
  get("seen").textContent = seen ? `Seen: ${seen}` : "";
  const { recovery } = drawn;
  get("recovery").replaceChildren(recovery ? link(recovery, `recovery begins at event ${recovery.event}, ${clock(recovery.time)}`)
    : run.annotations ? "ends before any recovery phase" : "");
  get("slider").max = drawn.moments.length - 1;
  get("wrong").textContent = { fail: "Go to violation", differs: "Go to difference" }[run.verdict] || "Go to end";
  get("copy").hidden = !run.scenario && !run.command;
  get("copy").textContent = run.scenario ? "Copy scenario up to this point" : "Copy command to reproduce";
  grid = makeGrid(drawn, jump);
  const overview = makeOverview(drawn);
  milestones = overview.milestones;
  strip = makeStrip(get("strip"), drawn, overview.tracks, jump);
  lanes = makeLanes(get("lanes"), drawn, chosen => go(chosen));
  findMoments = makeSearch(drawn, lines);
  look();
}

/** Limits the list and the search to a server, or to none if the run has no such server. */
function limitTo(server) {
  get("only").value = Number.isInteger(server) && 0 < server && server <= drawn.size ? server : 0;
  lanes.limitTo(chosenServer());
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

/** Looks for what stands in the field. */
function look() {
  const query = get("search").value;
  hits = findMoments(query, chosenServer());
  lanes.mark(hits);
  get("hits").textContent = query.trim() ? counted(hits.length, "event") : "";
}

/** Goes to the next hit, or to the one before. */
function nextHit(step) {
  const next = step < 0
    ? hits.filter(({ place }) => place < moment.place).pop() || hits[hits.length - 1]
    : hits.find(({ place }) => moment.place < place) || hits[0];
  if (next) {
    go(next);
    get("hits").textContent = `${hits.indexOf(next) + 1} of ${hits.length}`;
  }
}

function copy() {
  const text = drawn.run.scenario ? scenarioUpTo(moment) : drawn.run.command;
  get("copied").value = text;
  copyText(text, get("said"), () => {
    get("copied").hidden = false;
    get("copied").select();
  });
}

/** Switches between the listing and a trace. Both share one window, so the listing would lose its position. */
function showListing(isShown) {
  const wasShown = document.body.classList.contains("listing");
  if (wasShown && !isShown) { leftListingAt = { top: scrollY, focused: document.activeElement }; }
  document.body.classList.toggle("listing", isShown);
  if (wasShown && !isShown) { scrollTo(0, 0); }
  if (!wasShown && isShown && leftListingAt) {
    leftListingAt.focused.focus({ preventScroll: true });
    scrollTo(0, leftListingAt.top);
  }
}

/** To what the address names, or to the table, or to what is wrong. */
function follow() {
  const namesRun = 0 < runs.length && /^#(run|event)=/.test(location.hash);
  const isListing = hasListing && !namesRun;
  showListing(isListing);
  if (isListing) {
    drawn = null;
    return;
  }
  const wanted = new URLSearchParams(location.hash.slice(1));
  const event = wanted.get("event");
  // The events of a run are numbered as in its trace; the whole run stands last.
  const run = runs[wanted.has("run") ? Number(wanted.get("run")) - 1 : event === null ? 0 : runs.length - 1] || runs[0];
  const keepsRows = drawn?.run === run && get("segments").checked === wanted.has("segments");
  get("segments").checked = wanted.has("segments");
  if (!keepsRows) { showRun(run); }
  limitTo(Number(wanted.get("server")));
  const named = momentsOf(Number(event))[wanted.get("row") - 1] ?? drawn.moments.find(other => Number(event) <= other.event);
  go(event === null ? end() : named ?? end());
}

const keys = {
  ArrowRight: () => go(lanes.beside(moment, 1), false),
  ArrowDown: () => go(lanes.beside(moment, 1), false),
  ArrowLeft: () => go(lanes.beside(moment, -1), false),
  ArrowUp: () => go(lanes.beside(moment, -1), false),
  Home: () => jump(drawn.moments[0]),
  End: () => jump(end()),
  Enter: () => go(moment),
  c: () => { const before = cause(moment); if (before) { jump(before.to); } },
  n: () => go(milestones.find(({ place }) => moment.place < place) || moment),
  p: () => go(milestones.findLast(({ place }) => place < moment.place) || moment),
  "/": () => get("search").focus(),
};

document.addEventListener("keydown", event => {
  // What has the focus may want the key itself.
  const isTaken = event.target.matches("input[type=search], select, textarea")
    || (event.key === "Enter" && event.target.matches("button, a, summary"));
  if (!drawn || event.ctrlKey || event.altKey || event.metaKey || isTaken) { return; }
  // The legend shows letters as they are printed on the keys.
  const act = keys[event.key] ?? keys[event.key.toLowerCase()];
  if (act) {
    event.preventDefault();
    act();
  }
});
get("slider").oninput = () => go(drawn.moments[get("slider").value]);
get("back").onclick = keys.ArrowLeft;
get("on").onclick = keys.ArrowRight;
get("wrong").onclick = () => {
  jump(end());
  // In a narrow window, the lanes may be outside the screen.
  get("lanes").scrollIntoView({ block: "nearest" });
};
get("copy").onclick = copy;
get("segments").onchange = () => {
  const server = chosenServer();
  showRun(drawn.run);
  limitTo(server);
  go(drawn.moments.findLast(({ event }) => event <= moment.event) || drawn.moments[0]);
};
get("only").onchange = () => {
  limitTo(chosenServer());
  go(moment);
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
get("run").onchange = () => { showRun(runs[get("run").value]); go(end()); };
if (side || report || runs[0].opens_at === null) {
  if (side) {
    document.body.classList.add("side");
    document.querySelector("h1").textContent = runs[0].name;
    // Half a window has no room for both the strip and the lanes.
    get("overview").open = false;
  }
  window.onhashchange = follow;
  window.onresize = () => drawn && lanes.draw();
  // The strip's width also changes when it is expanded, and when a scroll bar appears.
  new ResizeObserver(() => drawn && strip.draw()).observe(get("strip"));
  new ResizeObserver(() => drawn && grid.draw()).observe(get("logs-title"));
  // The story's height depends on the window, on the grid above it, and on whether it is collapsed.
  new ResizeObserver(() => drawn && story.show(moment)).observe(get("story"));
  follow();
} else {
  showSides(runs);
}
