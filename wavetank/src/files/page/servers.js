// Shows each server's state at the selected moment, including its log and which entries are durable.

/** So many entries are shown of all logs together; the others on demand. */
const ENTRIES_SHOWN = 36;

const STATUS_WORDS = {
  off: "off", crashed: "crashed", starting: "starting", running: "running", halted: "halted", ended: "ended", paused: "paused",
};

/** A thing that is known of a server, and whether it has just changed. */
function fact(name, value, before) {
  const isNew = value !== before;
  return make("span", { class: isNew ? "fact new" : "fact" }, make("span", { class: "name" }, `${name} `), make("b", {}, value));
}

function entry(index, { term, words }, classes, title) {
  return make("li", { class: ["entry", termClass(term), ...classes].filter(Boolean).join(" "), title },
    make("span", { class: "id" }, `${term}@${index} `), make("span", { class: "words" }, words));
}

/** The entries of a log. `before` is the same server a moment earlier. */
function entries(server, before, most) {
  const { log } = server;
  const isOff = server.hasOnlyDisk && server.disk;
  // Without power there is no memory; what the disk holds is all there is.
  const shown = isOff ? { base: server.disk.base, entries: server.disk.entries } : log;
  const durable = isOff ? shown.entries.length : durableEntries(server);
  const hasLostPower = isOff && !before.hasOnlyDisk;
  const there = before.hasOnlyDisk && before.disk ? before.disk : before.log;
  const earlier = new Map(there.entries.map((old, place) => [there.base.index + 1 + place, old]));
  const items = shown.entries.map((item, place) => {
    const index = shown.base.index + 1 + place;
    const old = earlier.get(index);
    const isNew = !hasLostPower && (!old || old.term !== item.term);
    const isDurable = place < durable;
    const classes = [isDurable ? "durable" : "volatile", index <= server.commit ? "committed" : "", isNew ? "new" : ""];
    const words = item.words || (old && old.term === item.term ? old.words : "");
    return entry(index, { ...item, words }, classes, isDurable ? "on disk" : "in memory only: would not survive a power loss");
  });
  if (server.disk && !isOff && durable < items.length) {
    items.splice(durable, 0, make("li", { class: "edge" }, "not on disk:"));
  }
  // What was beyond the edge, or was replaced, is gone.
  for (const [index, old] of earlier) {
    const now = shown.entries[index - shown.base.index - 1];
    if (shown.base.index < index && (!now || now.term !== old.term)) {
      items.push(entry(index, old, ["fallen"], hasLostPower ? "lost when the power failed" : "removed"));
    }
  }
  const hidden = Math.max(0, items.length - most);
  const list = make("ol", { class: "log" });
  if (0 < shown.base.index) { list.append(make("li", { class: "base" }, `snapshot up to ${shown.base.term}@${shown.base.index}`)); }
  if (0 < hidden) { list.append(make("li", {}, make("button", { class: "more", type: "button" }, `${hidden} more`))); }
  list.append(...items.slice(hidden));
  if (!list.childElementCount) { list.append(make("li", { class: "base" }, "empty log")); }
  return list;
}

/** What a server that runs knows. */
function facts({ role, vote, leader, commit }, before) {
  const name = server => server ? `n${server}` : "nobody";
  const known = [fact("vote", name(vote), name(before.vote)), fact("commit", String(commit), String(before.commit))];
  if (role === "follower") { known.push(fact("follows", name(leader), name(before.leader))); }
  return known;
}

function drawServer(server, before, most) {
  const { id, status, role, term, applied, showsState } = server;
  const isNew = status !== before.status || role !== before.role;
  const head = make("h3", {}, `n${id} `);
  if (role && showsState) { head.append(make("span", { class: `pill ${termClass(term)}${term !== before.term ? " new" : ""}` }, `term ${term}`), " "); }
  head.append(make("span", { class: isNew ? "role new" : "role" }, (status === "running" && role) || STATUS_WORDS[status] || role));
  const card = make("section", { class: `server ${status}`, "data-server": id }, head);
  if (role && showsState) { card.append(make("p", {}, ...facts(server, before).flatMap(known => [known, " "]))); }
  if (applied !== null) { card.append(make("p", {}, fact(isUp(status) ? "applied" : "had applied", applied, before.applied))); }
  if (showsState) { card.append(entries(server, before, most)); }
  return card;
}

/** Shows all servers at a moment in an element. */
function showServers(element, { servers, before }) {
  const draw = most => {
    const cards = servers.map((server, place) => drawServer(server, before[place], most));
    // Usually all agree on who is a member.
    const agree = servers.every(({ members }) => members === servers[0].members);
    servers.forEach(({ members }, place) => {
      const known = fact(servers[0].showsState ? "members" : "initial members", members, before[place].members);
      if (!agree) { cards[place].querySelector("h3").after(make("p", {}, known)); }
      if (agree && place === 0 && members) { cards.unshift(make("p", { class: "members" }, known)); }
    });
    element.replaceChildren(...cards);
  };
  draw(Math.max(4, Math.floor(ENTRIES_SHOWN / servers.length)));
  element.onclick = event => {
    if (event.target.closest(".more")) { draw(Infinity); }
  };
}
