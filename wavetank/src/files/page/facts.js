// Rebuilds the Raft groups of a service from the facts that it reports (docs/facts.md).
//
// The rules are those of `checks/reported.rs`, so that the grid shows what the checks have seen. Only durability is
// simpler here: an entry is shown as durable once its server has begun and completed a sync of any file since.

/** Stands for each index that a member has skipped. */
const GAP = { term: 0, syncedAt: Infinity, isGap: true };

function hasEntry(log, { index, term }) {
  return (index === log.base.index ? log.base : entryAt(log, index))?.term === term;
}

/** The trace has no digests, so entries of one term and index count as the same. */
function appended(log, entry) {
  if (entry.index <= log.base.index || hasEntry(log, entry)) { return log; }
  const skipped = Array.from({ length: entry.index - 1 - log.last }, () => GAP);
  return changedLog(log, log.base, Math.min(log.last, entry.index - 1), skipped.concat(entry));
}

/** A member after a fact. `store` makes an entry that waits for a sync. */
function memberAfter(member, fact, store) {
  if (fact.fact === "started") {
    const { id, term, vote, snapshot, entries } = fact;
    const log = entries.reduce((log, entry) => appended(log, { ...entry, syncedAt: -1 }), emptyLog(snapshot));
    return { id, term, vote, role: "follower", commit: snapshot.index, log, isRunning: true, isDeleted: false };
  }
  if (member && fact.fact === "deleted") { return { ...member, isDeleted: true }; }
  if (!member?.isRunning || member.isDeleted) { return member; }
  const { log, commit } = member;
  const { index, term } = fact;
  switch (fact.fact) {
    case "state": return { ...member, term, vote: fact.vote, role: fact.role };
    case "committed": return { ...member, commit: Math.max(commit, index) };
    case "appended": {
      const longer = appended(log, store({ index, term }));
      return longer === log ? member : { ...member, log: longer, commit: index <= log.last ? Math.min(commit, index - 1) : commit };
    }
    case "removed": {
      if (log.last < fact.from) { return member; }
      const shorter = fact.from <= log.base.index ? emptyLog() : changedLog(log, log.base, fact.from - 1, []);
      return { ...member, log: shorter, commit: Math.min(commit, shorter.last) };
    }
    case "snapshot": {
      if (index <= log.base.index) { return member; }
      const kept = hasEntry(log, fact) ? log.last : index;
      return { ...member, log: changedLog(log, { index, term }, kept, []), commit: Math.max(index, Math.min(commit, kept)) };
    }
    default: return member;
  }
}

/** Follows the syncs of one server, and notes in each entry the place of the moment that makes it durable. */
function makeSyncs() {
  const entries = [];
  let synced = 0;
  let open = [];
  return {
    store(entry) {
      entries.push({ ...entry, syncedAt: Infinity });
      return entries.at(-1);
    },
    follow({ operation, file }, place) {
      if (operation === "begin_sync") { open.push({ file, covered: entries.length }); }
      if (!["sync", "sync_folder", "failed_sync"].includes(operation)) { return; }
      // The trace omits the beginning of a sync if nothing happens until its end.
      const begun = open.findIndex(sync => sync.file === file);
      const covered = begun < 0 ? entries.length : open.splice(begun, 1)[0].covered;
      for (; operation !== "failed_sync" && synced < covered; synced += 1) { entries[synced].syncedAt = place; }
    },
    stop() { [synced, open] = [entries.length, []]; },
  };
}

/** For the name of each group, its versions in order: the place of a moment, and the member on each server after it. */
function makeGroups({ moments, size }) {
  const groups = new Map();
  const syncs = Array.from({ length: size }, makeSyncs);
  const noMembers = Array.from({ length: size }, () => null);
  const report = ({ server, reported }, place) => {
    if (!groups.has(reported.group)) { groups.set(reported.group, [{ place: -1, members: noMembers }]); }
    const versions = groups.get(reported.group);
    let { members } = versions.at(-1);
    // The name of a deleted group may be used again.
    if (reported.fact === "started" && members.every(member => !member || member.isDeleted)) { members = noMembers; }
    const member = memberAfter(members[server - 1], reported, syncs[server - 1].store);
    if (member !== members[server - 1]) { versions.push({ place, members: members.with(server - 1, member) }); }
  };
  const stop = (server, place) => {
    syncs[server - 1].stop();
    for (const versions of groups.values()) {
      const { members } = versions.at(-1);
      const member = members[server - 1];
      if (member?.isRunning) { versions.push({ place, members: members.with(server - 1, { ...member, isRunning: false }) }); }
    }
  };
  for (const { place, things } of moments) {
    for (const thing of things) {
      const { verb, server } = thing.kind === "done" ? actsOn(thing.action) : thing;
      if (thing.kind === "reported" && thing.reported.fact !== "unnamed_groups") { report(thing, place); }
      if (thing.kind === "file") { syncs[server - 1].follow(thing, place); }
      if (thing.kind === "halted" || ["crash", "stop", "lose_power"].includes(verb)) { stop(server, place); }
    }
  }
  return groups;
}

/** The rows of the grid for a group, after the moment at a place. `servers` are the servers at that time. */
function groupRows(versions, place, servers) {
  const { members } = lastReached(versions, version => version.place <= place);
  return servers.map(({ id, status }) => {
    const member = members[id - 1];
    if (!member) { return { id, absence: isUp(status) ? "not in this group" : STATUS_WORDS[status], log: emptyLog(), commit: 0, durable: 0 }; }
    const { term, role, commit, log, isDeleted } = member;
    let durable = log.last;
    while (place < entryAt(log, durable)?.syncedAt) { durable -= 1; }
    const candidate = members.findIndex(other => other?.id === member.vote) + 1;
    const absence = isDeleted ? "state deleted" : !isUp(status) ? STATUS_WORDS[status] : member.isRunning ? "" : "starting";
    return { id, absence, isDeleted, term, role, vote: candidate ? `n${candidate}` : member.vote, commit, log, durable };
  });
}
