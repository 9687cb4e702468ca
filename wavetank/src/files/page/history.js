// Builds the data model of a run: its moments, the messages between them, and the state of every server after each change.
//
// A moment is an event together with all of its effects. Server states are immutable, so any moment can be shown without
// replaying the run up to that point.

/** A server that was not switched on yet. */
function newServer(id, members, showsState, showsDisk) {
  return {
    id, members, showsState, status: "off", role: "", term: 0, vote: null, leader: null, commit: 0,
    // The index in the last status of a service's process; null until it reports one.
    applied: null,
    log: emptyLog(),
    // What a loss of power would leave; null if nobody can read that disk.
    disk: showsDisk ? emptyLog() : null,
    // Whether that is all there is, since its power has failed.
    hasOnlyDisk: false,
  };
}

function isUp(status) { return status === "on" || status === "running" || status === "starting"; }

function hasNeverRun({ status, hasOnlyDisk }) { return status === "off" && !hasOnlyDisk; }

/** The entries that an event adds to a log. The trace describes each only once, so `known` keeps the descriptions. */
function addedEntries({ kept, entries }, known) {
  return entries.map(({ term, words, request }, place) => {
    const id = `${term}@${kept + 1 + place}`;
    if (words) { known.set(id, { words, request }); }
    return { term, words: "", ...known.get(id) };
  });
}

/** The server that an action is about. */
function actsOn(action) {
  if (typeof action === "string") { return { verb: action }; }
  const [verb, what] = Object.entries(action)[0];
  return { verb, server: what.server || what };
}

/** What a thing that happened makes of the server that it happened to; null if it changes none. */
function change(servers, thing, known) {
  const of = id => servers[id - 1];
  switch (thing.kind) {
    case "state": {
      const { server, role, term, vote, leader, commit, last } = thing;
      const before = of(server);
      const starts = before.status !== "on" && before.status !== "paused";
      const log = starts ? emptyLog() : before.log;
      return { ...before, hasOnlyDisk: false, status: starts ? "on" : before.status, role, term, vote, leader, commit, last, log };
    }
    case "members": return { ...of(thing.server), members: thing.members };
    case "entries": {
      const before = of(thing.server);
      const which = thing.durable ? "disk" : "log";
      const added = addedEntries(thing, known[thing.server - 1]);
      return { ...before, [which]: changedLog(before[which], thing.base, thing.kept, added) };
    }
    case "compacted": {
      const before = of(thing.server);
      // An annotation comes last in its event, so the log may already begin there.
      if (thing.base.index <= before.log.base.index) { return null; }
      return { ...before, log: changedLog(before.log, thing.base, before.log.last, []) };
    }
    // A service reports no state, so only its work shows that it has started.
    case "file": case "logged": case "reached": case "reported": {
      const before = of(thing.server);
      return !before.showsState && hasNeverRun(before) ? { ...before, status: "running" } : null;
    }
    case "status": {
      const before = of(thing.server);
      const status = hasNeverRun(before) ? "running" : before.status;
      // A status comes last in its event, even if the process has halted since.
      if (!isUp(status) && status !== "paused") { return null; }
      return { ...before, status, role: thing.is_leader ? "leader" : "", applied: thing.applied };
    }
    case "ended": {
      const before = of(thing.server);
      // A Raft's last term and vote may explain why it has panicked.
      return { ...before, status: "ended", role: before.showsState ? before.role : "" };
    }
    case "halted": return { ...of(thing.server), status: "halted", role: "" };
    case "done": {
      const { verb, server } = actsOn(thing.action);
      switch (verb) {
        case "start": return { ...of(server), status: of(server).showsState ? "starting" : "running", role: "", applied: null };
        case "crash": case "stop": return { ...of(server), status: "crashed", role: "" };
        case "lose_power": return { ...of(server), status: "off", role: "", hasOnlyDisk: true };
        case "pause": return { ...of(server), status: "paused" };
        case "resume": return { ...of(server), status: of(server).showsState ? "on" : "running" };
        default: return null;
      }
    }
    default: return null;
  }
}

/** Sorts what happened into moments. A heading begins a new one, even where the events are not counted on. */
function makeMoments(things, members, size) {
  const known = Array.from({ length: size }, () => new Map());
  const moments = [];
  const showsState = things.some(({ kind }) => kind === "state");
  const showsDisk = things.some(({ kind, durable }) => kind === "durable" || durable);
  let servers = known.map((_, place) => newServer(place + 1, members, showsState, showsDisk));
  let headings = [];
  let now = null;
  for (const thing of things) {
    const changed = change(servers, thing, known);
    if (changed) {
      servers = servers.map(server => server.id === changed.id ? changed : server);
    }
    thing.servers = servers;
    if (isHeading(thing)) {
      headings.push(thing);
      continue;
    }
    if (!now || now.event !== thing.event || headings.length) {
      now = { event: thing.event, time: thing.time_ns, headings, things: [], sent: [], lit: false };
      headings = [];
      moments.push(now);
    }
    now.things.push(thing);
    now.lit = now.lit || thing.lit;
    thing.moment = now;
  }
  return { moments, headings };
}

/** The number of the request that a client's message or a reply is about. JSON has it only in the text. */
function requestNumber({ text }) { return text.match(/ #(\d+)/)?.[1]; }

/** From when to when each client waited for an answer. A client waits only for its latest request. */
function makeWaits(moments) {
  const waits = [];
  const open = new Map();
  const isAwaited = (client, message) => open.has(client) && open.get(client).request === requestNumber(message);
  const end = (client, moment) => {
    const wait = open.get(client);
    if (wait) { wait.to = moment; }
    open.delete(client);
  };
  for (const moment of moments) {
    for (const thing of moment.things) {
      const isReply = thing.kind === "message" && thing.message === "Reply";
      if (isReply && isAwaited(thing.to, thing)) { end(thing.to, moment); }
      if (thing.kind === "gave_up") { end(thing.client, moment); }
    }
    for (const request of moment.sent.filter(({ message }) => message === "Request")) {
      const client = request.from;
      // A retry continues the wait.
      if (isAwaited(client, request)) { continue; }
      end(client, moment);
      open.set(client, { client, request: requestNumber(request), from: moment, to: null });
      waits.push(open.get(client));
    }
  }
  return waits;
}

/** Moves headings to the event that they announce, where nothing is told of it but what it has sent. */
function moveHeadings(moments) {
  moments.forEach((moment, place) => {
    let first = place;
    while (0 < first && !moments[first - 1].things.length) { first -= 1; }
    const headings = moment.headings;
    moment.headings = [];
    for (const heading of headings) {
      const announced = moments.slice(first, place).find(({ event }) => heading.event < event) || moment;
      announced.headings.push(heading);
      heading.moment = announced;
    }
  });
}

function makeHistory(run, showsSegments) {
  const things = shownEvents(run, showsSegments);
  // A silent server may appear only in segments, in statuses or in faults.
  const named = run.trace.concat(run.annotations || [], things.filter(({ action }) => action).map(({ action }) => actsOn(action)));
  const most = kind => named.reduce((most, { server, to, from }) =>
    Math.max(most, number(to, kind), number(from, kind), kind === "n" && Number.isInteger(server) ? server : 0), 0);
  const size = most("n");
  const { moments, headings } = makeMoments(things, run.members, size);
  const byEvent = new Map();
  for (const moment of moments) {
    if (!byEvent.has(moment.event)) { byEvent.set(moment.event, moment); }
  }
  const messages = things.filter(({ from, to }) => from && to);
  for (const message of messages) {
    // Of many events nothing is told but what they have sent.
    let sent = byEvent.get(message.cause);
    if (!sent) {
      sent = { event: message.cause, headings: [], things: [], sent: [], lit: false };
      byEvent.set(message.cause, sent);
      moments.push(sent);
    }
    message.sentIn = sent;
    sent.sent.push(message);
    sent.lit = sent.lit || message.lit;
  }
  moments.sort((one, other) => one.event - other.event);
  moveHeadings(moments);
  let before = Array.from({ length: size }, (_, place) => newServer(place + 1, run.members));
  let time = 0;
  moments.forEach((moment, place) => {
    const last = moment.things[moment.things.length - 1];
    const servers = last ? last.servers : before;
    time = moment.time || time;
    Object.assign(moment, { place, time, before, servers });
    before = servers;
  });
  assignTopics(moments, run);
  const recovery = things.find(isRecovery)?.moment;
  const history = { run, recovery, moments, byEvent, messages, waits: makeWaits(moments), headings, clients: most("c"), size };
  return { ...history, groups: makeGroups(history), violation: findViolation(history) };
}

/** The number in the name of a server or client, `n3` or `c1`; 0 if it is of the other kind. */
function number(name, kind) {
  return typeof name === "string" && name[0] === kind ? Number(name.slice(1)) : 0;
}
