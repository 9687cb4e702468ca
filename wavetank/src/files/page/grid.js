// Draws the logs of all servers at the selected moment, as Figures 7 and 8 of the Raft paper do: one row for each
// server, and one column for each index.
//
// A row is `{ id, absence, term, role, vote, commit, log, durable }`, for a library and for a service alike. `absence`
// says why the server does not take part, and `durable` is an index. `columns.js` chooses the columns.

/** The width of a server's name and state, in pixels. */
const HEAD_WIDTH = 184;
/** The size of a command's font, and the borders and padding beside a command, as in the style sheet. */
const COMMAND_FONT_SIZE = 10;
const AROUND_COMMAND = 12;
/** With less room than this for its columns, the grid scrolls sideways. */
const LEAST_ROOM = 280;
/** A click on a fold shows this many entries on each side of its middle. */
const UNFOLDED_AROUND = 1;
/** With more servers than this, a row has only one line. */
const MANY_SERVERS = 7;

function libraryRow({ id, status, role, term, vote, commit, last, log, disk, hasOnlyDisk }) {
  const durable = disk ? durableIndex(log, disk) : log.last;
  const row = { id, absence: STATUS_WORDS[status] ?? "", term: last && term, role, vote: vote ? `n${vote}` : "", commit, log, durable };
  // Without power there is only the disk, which may still hold entries that were replaced in memory.
  return hasOnlyDisk && disk ? { ...row, log: disk, commit: Math.min(commit, durable), durable: disk.last } : row;
}

/** The entry that a row had at an index a moment earlier, if it has since been lost or replaced. */
function removedEntry({ log, before }, index) {
  const old = entryAt(before.log, index);
  return old && log.base.index < index && old.term !== entryAt(log, index)?.term ? old : undefined;
}

/** An entry's command. The client and its request number would leave no room for it. */
function commandOf({ words = "", request }) { return request ? words.replace(`${requestName(request)} `, "") : words; }

/** Returns a function that gives the width of a column in which the commands at an index are whole. */
function commandWidths(rows, grid) {
  const ruler = make("canvas").getContext("2d");
  ruler.font = `${COMMAND_FONT_SIZE}px ${getComputedStyle(grid).fontFamily}`;
  return index => {
    const commands = rows.flatMap(({ log }) => entryAt(log, index) ?? []).map(commandOf);
    const widths = commands.map(command => ruler.measureText(command).width);
    return Math.ceil(Math.max(0, ...widths)) + AROUND_COMMAND;
  };
}

/** A box with a label, and a smaller line below it. */
function box(classes, title, label, note) {
  return make("div", { class: ["box", ...classes].filter(Boolean).join(" "), title }, make("b", {}, label), " ", make("small", {}, note));
}

/** What a row has in a column beyond its snapshot; nothing if its log ends earlier. */
function drawEntries(row, { from, to }, isMarked) {
  const { log, commit, durable, before } = row;
  const [first, last] = [Math.max(from, log.base.index + 1), Math.min(to, log.last)];
  const removed = removedEntry(row, first);
  const mark = isMarked && "marked";
  if (last < first) {
    if (removed) { return box(["removed", mark], `${removed.term}@${first} has just been removed or lost`, `t${removed.term}`, "removed"); }
    return isMarked ? box(["missing", mark], `n${row.id} has no entry at index ${from}`, "missing", "") : "";
  }
  const entry = entryAt(log, first);
  const { term, words = "", isGap } = entry;
  const lastTerm = entryAt(log, last).term;
  if (isGap && term === lastTerm) { return box(["missing", mark], `n${row.id} has skipped ${columnName({ from: first, to: last })}`, "gap", ""); }
  const isNew = from === to && entryAt(before.log, from)?.term !== term;
  const classes = [
    termClass(term === lastTerm && term), last <= commit && "committed", durable < last && "volatile", from < to && "folded", isNew && "fresh", mark,
  ];
  const reach = (index, word) => last <= index ? word : index < first ? `not ${word}` : `${word} up to ${index}`;
  const name = first === last ? `${term}@${first} ${words}`.trim() : `${term}@${first} to ${lastTerm}@${last}`;
  const title = `${name}: ${reach(commit, "committed")}${durable < last ? `, ${reach(durable, "durable")}` : ""}`;
  const command = commandOf(entry) || (durable < last ? "unsynced" : "");
  const count = `${from < first ? "snap +" : "×"} ${last - first + 1}`;
  const note = from < to ? count : removed ? `was t${removed.term}` : command;
  return box(classes, title, term === lastTerm ? `t${term}` : `t${term}–${lastTerm}`, note);
}

function drawSnapshot({ index, term }, isMarked) {
  return box(["snapshot", isMarked && "marked"], `a snapshot replaces the entries up to ${term}@${index}`, "snapshot", `to ${term}@${index}`);
}

/** A server's role, term, vote and commit index. */
function drawState({ absence, term, role, vote, commit, before }) {
  const known = (text, isNew) => make("span", { class: isNew ? "new" : null }, text);
  const title = known(absence || (role === "leader" ? "★ leader" : role), absence !== before.absence || role !== before.role);
  if (term === undefined) { return make("td", { class: "state" }, make("div", {}, title)); }
  const isWithdrawn = term === before.term && before.vote && before.vote !== vote;
  const voted = vote ? `vote ${vote}` : "no vote";
  const details = isWithdrawn ? [known(`${voted}, was ${before.vote}`, true)]
    : [known(voted, vote !== (before.vote ?? "")), ", ", known(`commit ${commit}`, commit !== before.commit)];
  const small = make("small", {}, ...details);
  return make("td", { class: "state", title: small.textContent },
    make("div", {}, make("span", { class: `pill ${termClass(term)}` }, `t${term}`), " ", title), " ", small);
}

/** `marks` has the servers and indexes of the violation. Its entries are only marked once it has happened. */
function drawLogRow(row, columns, marks) {
  const { id, log, absence } = row;
  const isMarked = ({ from, to }) => from === to && marks.concerns(id, from);
  const covered = columns.filter(({ from, to }) => from <= log.base.index && Math.min(to, log.last) <= log.base.index);
  const drawCell = column => make("td",
    { class: marks.indexes.has(column.from) ? "involved" : null, "data-index": column.from === column.to && column.from },
    drawEntries(row, column, isMarked(column)));
  const cells = columns.slice(covered.length).map(drawCell);
  if (covered.length) { cells.unshift(make("td", { colspan: covered.length }, drawSnapshot(log.base, covered.some(isMarked)))); }
  const classes = [absence && "absent", row.isDeleted && "deleted", marks.servers.has(id) && "involved"].filter(Boolean).join(" ");
  return make("tr", { class: classes, "data-log": id }, make("th", { scope: "row" }, make("span", {}, `n${id}`)), drawState(row), ...cells, make("td"));
}

function drawColumnHead(column, marks) {
  const { from, to } = column;
  const unfold = { type: "button", "data-middle": Math.floor((from + to) / 2), title: "show the entries in the middle" };
  return make("th", { scope: "col", class: marks.indexes.has(from) ? "involved" : null, style: `width: ${column.width}px` },
    from < to ? make("button", unfold, columnName(column)) : columnName(column));
}

/** The membership according to each server that has run. Servers that agree share an item. */
function describeMembers(servers) {
  const views = new Map();
  for (const { id, members } of servers.filter(server => !hasNeverRun(server) && server.members)) {
    views.set(members, (views.get(members) ?? []).concat(`n${id}`));
  }
  return Array.from(views, ([members, holders]) =>
    make("span", {}, 1 < views.size ? `Members according to ${holders.join(" ")}: ` : "Members: ", make("b", {}, members), " "));
}

/** The group to show at a moment: that of its facts, or else that of the violation, or else the latest that was reported. */
function groupAt({ moments, violation, groups }, { place }) {
  const reported = ({ things }) => things.map(thing => thing.reported?.group).filter(name => groups.has(name));
  const now = reported(moments[place]);
  if (groups.has(violation?.group) && (!now.length || now.includes(violation.group))) { return violation.group; }
  const latest = moments.findLast(moment => moment.place <= place && reported(moment).length);
  return latest ? reported(latest).at(-1) : groups.keys().next().value;
}

/** The term of the entry that a box stands for. Where an entry is missing, that is the one that another server has. */
function termOfBox(rows, id, index) {
  const row = rows[id - 1];
  const inOthers = rows.flatMap(({ log }) => entryAt(log, index) ?? []);
  const entries = [entryAt(row.log, index), removedEntry(row, index), ...inOthers];
  return entries.find(entry => entry && !entry.isGap)?.term;
}

/** The grid of a history. It stays hidden if the run shows no logs. `choose` gets the moment of an entry that was clicked on. */
function makeGrid(history, choose) {
  const { run, groups, violation } = history;
  const [grid, choice, members] = ["grid", "group", "members"].map(get);
  const names = Array.from(groups.keys());
  const hasCommands = run.trace.some(({ kind, entries }) => kind === "entries" && entries.some(({ words }) => words));
  // Without entries, the logs are only known if they are empty.
  const showsLogs = run.trace.some(({ kind }) => kind === "entries")
    || (run.trace.some(({ kind }) => kind === "state") && !run.trace.some(({ last }) => last?.index));
  const showsMembers = !groups.size && (run.trace.some(({ kind }) => kind === "members")
    || run.members !== Array.from({ length: history.size }, (_, place) => `n${place + 1}`).join(" "));
  const hasManyServers = MANY_SERVERS < history.size;
  const unmarked = { servers: new Set(), indexes: new Set(), concerns: () => false };
  let current = null;
  let unfolded = [];
  get("logs").hidden = !groups.size && !showsLogs;
  get("logs").classList.toggle("many", hasManyServers);
  get("marked-sign").hidden = !violation;
  members.hidden = !showsMembers;
  members.style.minHeight = "";
  choice.hidden = names.length < 2;
  choice.replaceChildren(make("option", {}, `follow (${names.length} groups)`), ...names.map(name => make("option", {}, name || "(no name)")));

  function rowsAt({ place, servers, before }, group) {
    const [now, earlier] = groups.size
      ? [groupRows(groups.get(group), place, servers), groupRows(groups.get(group), place - 1, before)]
      : [servers.map(libraryRow), before.map(libraryRow)];
    return now.map((row, position) => ({ ...row, before: earlier[position] }));
  }

  function shownGroup() { return groups.size ? names[choice.selectedIndex - 1] ?? groupAt(history, current) : undefined; }

  /** The first moment at which any server has the entry of a box, which is when its leader appends it. */
  function originOf(entryBox) {
    const group = shownGroup();
    const index = Number(entryBox.parentElement.dataset.index);
    const term = termOfBox(rowsAt(current, group), Number(entryBox.closest("tr").dataset.log), index);
    if (term === undefined) { return undefined; }
    const logsAt = ({ place, servers }) => groups.size ? groupRows(groups.get(group), place, servers) : servers;
    return history.moments.find(moment => logsAt(moment).some(({ log }) => entryAt(log, index)?.term === term));
  }

  function draw() {
    if (!current || get("logs").hidden) { return; }
    const group = shownGroup();
    const rows = rowsAt(current, group);
    const isInvolved = violation && (violation.group === undefined || violation.group === group);
    const marks = !isInvolved ? unmarked : current.place < violation.moment.place ? { ...violation, concerns: unmarked.concerns } : violation;
    const longest = rows.reduce((most, { log }) => Math.max(most, log.last), 0);
    const pinned = Array.from(marks.indexes).concat(unfolded.filter(index => 0 < index && index <= longest));
    const room = Math.max(LEAST_ROOM, grid.clientWidth - HEAD_WIDTH - 4);
    const commandWidth = hasCommands && !hasManyServers ? commandWidths(rows, grid) : () => 0;
    const columns = chooseColumns(rows, pinned, room, hasCommands ? COMMAND_WIDTH : TERM_WIDTH, commandWidth);
    const head = make("tr", {},
      make("td", { class: "corner" }), make("th", { class: "corner", scope: "col" }, "index"),
      ...columns.map(column => drawColumnHead(column, marks)), make("th", { class: "rest" }, columns.length ? "" : "all logs are empty"));
    const width = columns.reduce((sum, column) => sum + column.width, HEAD_WIDTH);
    replaceKeepingFocus(grid, make("table", { style: `min-width: ${width}px` },
      make("thead", {}, head), make("tbody", {}, ...rows.map(row => drawLogRow(row, columns, marks)))));
    get("logs-of").textContent = `${group ? `of group ${group} ` : ""}after event ${current.event}`;
    members.replaceChildren(...describeMembers(current.servers));
    // The controls below must not move back and forth under the pointer.
    members.style.minHeight = `${Math.max(16, members.offsetHeight)}px`;
  }

  choice.onchange = draw;
  grid.onclick = ({ target }) => {
    const entryBox = target.closest("[data-index] .box");
    const origin = entryBox && originOf(entryBox);
    if (origin) { choose(origin); }
    const middle = Number(target.closest("button")?.dataset.middle);
    if (!middle) { return; }
    unfolded = Array.from({ length: 2 * UNFOLDED_AROUND + 1 }, (_, step) => middle - UNFOLDED_AROUND + step);
    draw();
  };
  return {
    draw,
    show(moment) {
      [current, unfolded] = [moment, []];
      draw();
      // In a grid that scrolls, what the violation is about comes into sight.
      const cell = moment === violation?.moment && (grid.querySelector(".marked") ?? grid.querySelector("tr.involved th"));
      if (cell) {
        const [inner, outer] = [cell, grid].map(element => element.getBoundingClientRect());
        grid.scrollBy(Math.max(0, inner.right + 4 - outer.right), Math.max(0, inner.bottom + 4 - outer.bottom));
      }
    },
  };
}
