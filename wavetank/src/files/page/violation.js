// Finds what a violation is about, so that the grid, the lanes and the strip can mark it.

/** The checks that the facts of a service can violate. */
const CHECKS_OF_FACTS = new Set(["ElectionSafety", "LogMatching", "LeaderCompleteness", "StateMachineSafety", "Promises", "Monotonic"]);

/** The interval of an overdue obligation. */
function findStall({ run, moments }, until) {
  if (!run.about?.overdue) { return null; }
  const { server, since_event: event } = run.about.overdue;
  const from = moments.find(moment => event <= moment.event) ?? until;
  const milliseconds = Math.round((until.time - from.time) / 1e6);
  const words = `n${server} ${run.omission?.words ?? "makes no progress"} for ${milliseconds}ms`;
  return { server, event, from, until, words };
}

/** The entries that hold these operations, as pairs of a server and an index. */
function entriesOf(operations, servers) {
  const names = new Set(operations.map(requestName));
  const found = [];
  for (const { id, log } of names.size ? servers : []) {
    for (let index = log.base.index + 1; index <= log.last; index += 1) {
      const { request } = entryAt(log, index);
      if (request && names.has(requestName(request))) { found.push([id, index]); }
    }
  }
  return found;
}

/** The violation of a run, or null. `group` is undefined unless a fact of a service has caused it. */
function findViolation(history) {
  const { trace, about, omission, operations } = history.run;
  const place = trace.findIndex(({ kind }) => kind === "violation");
  if (place < 0) { return null; }
  const { moment, check } = trace[place];
  const group = CHECKS_OF_FACTS.has(check) ? trace[place - 1]?.reported?.group : undefined;
  // A wrong response names no server, but some server has just sent it.
  const responders = moment.things.filter(({ kind, to }) => kind === "message" && number(to, "c")).map(({ from }) => number(from, "n"));
  const servers = new Set(about?.servers.length ? about.servers : check === "Linearizability" ? responders : []);
  // Other indexes of a service come from its statuses, and belong to no group.
  const given = (!history.run.is_service || group !== undefined) && about ? about.indexes.filter(index => 0 < index) : [];
  const named = given.length ? [] : entriesOf(operations, moment.servers);
  const indexes = new Set(given.concat(named.map(([, index]) => index)));
  const concerns = (server, index) => indexes.has(index)
    && (servers.has(server) || named.some(entry => entry[0] === server && entry[1] === index));
  const stall = findStall(history, moment);
  const blamed = stall && omission?.is_alone ? new Set([stall.server]) : servers;
  return { moment, group, servers: blamed, indexes, concerns, stall };
}
