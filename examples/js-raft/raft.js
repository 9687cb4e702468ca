#!/usr/bin/env node
// A Raft as the paper and the dissertation (§) describe it, behind wavetank's pipe. It has snapshots,
// membership changes of one server at a time, reads without a log entry, and leadership transfers.
'use strict';

/**
 * @typedef {{voters: number[], learners: number[]}} Members
 * @typedef {{transition: number, changes: {type: number, node_id: number}[]}} Change
 * @typedef {{term: number, command?: string | null, change?: Change}} Entry
 * @typedef {{index: number, term: number, conf_state: Members}} Snapshot
 * @typedef {{next: number, match: number, round: number, awaitsSnapshot: boolean}} Peer
 * @typedef {Record<string, any>} Fields A message or a line, with the fields that wavetank defines.
 * @typedef {string | void} Refusal Why a request is refused, if it is.
 */

const ADD_VOTER = 0;
const ADD_LEARNER = 3;

/**
 * Mulberry32, since Math.random cannot be seeded.
 * @param {number} seed
 * @returns {() => number} numbers from 0 to below 1
 */
function generator(seed) {
  let state = Number(BigInt(seed) & 0xffffffffn);
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

/**
 * @param {Members} members
 * @param {Change} change
 * @returns {Members}
 */
function changed(members, change) {
  const { type, node_id: server } = change.changes[0];
  const voters = members.voters.filter((id) => id !== server);
  const learners = members.learners.filter((id) => id !== server);
  if (type === ADD_VOTER) voters.push(server);
  if (type === ADD_LEARNER) learners.push(server);
  return { voters, learners };
}

class Server {
  /** @param {Fields} start */
  constructor(start) {
    this.id = start.id;
    this.random = generator(start.seed);
    this.electionTicks = start.election_ticks;
    this.heartbeatTicks = start.heartbeat_ticks;
    this.batch = start.limits?.message_entries ?? 2;

    this.term = start.term;
    this.vote = start.vote;
    /** @type {Snapshot} The place before the first entry of `log`. */
    this.base = start.snapshot ?? { index: 0, term: 0, conf_state: { voters: start.voters, learners: start.learners } };
    /** @type {Snapshot} The latest snapshot. The log may begin before it. */
    this.snapshot = this.base;
    /** @type {Entry[]} */
    this.log = start.log;
    this.commit = this.base.index;
    this.durable = this.last();
    /** The members, by the latest change in the log, and the index of that change. */
    this.members = this.base.conf_state;
    this.changeIndex = this.base.index;

    this.role = 'follower';
    /** @type {number | null} */
    this.leader = null;
    this.elapsed = 0;
    this.timeout = 0;
    /** @type {Set<number>} */
    this.votes = new Set();
    /** @type {Map<number, Peer>} */
    this.peers = new Map();
    /** @type {{id: number, round: number}[]} Each read waits for replies to the messages of its round. */
    this.reads = [];
    this.round = 0;
    /** @type {{to: number, ticksLeft: number} | null} */
    this.transfer = null;

    /** @type {Fields} What the next answer contains, beside the state. */
    this.out = {};
    /** @type {number | null} The entries after this index are new since the last answer. */
    this.writtenAfter = null;
    this.findMembers();
    this.resetTimer();
  }

  // ---- The log

  last() {
    return this.base.index + this.log.length;
  }

  /** @param {number} index */
  entry(index) {
    return this.log[index - this.base.index - 1];
  }

  /** @param {number} index */
  termAt(index) {
    return index === this.base.index ? this.base.term : this.entry(index)?.term;
  }

  /**
   * Replaces everything after an index.
   * @param {number} after
   * @param {Entry[]} entries
   */
  write(after, entries) {
    this.log.length = after - this.base.index;
    this.log.push(...entries);
    this.durable = Math.min(this.durable, after);
    this.writtenAfter = Math.min(this.writtenAfter ?? after, after);
    this.findMembers();
  }

  /** @param {number} index */
  compact(index) {
    if (index <= this.base.index) return;
    const base = { index, term: this.termAt(index), conf_state: this.membersAt(index) };
    this.log = this.log.slice(index - this.base.index);
    this.base = base;
  }

  // ---- Members (§4.1)

  /** @param {number} index */
  membersAt(index) {
    let members = this.base.conf_state;
    for (const { change } of this.log.slice(0, index - this.base.index)) {
      if (change) members = changed(members, change);
    }
    return members;
  }

  /** A change counts as soon as it is in the log, and no longer when it is replaced. */
  findMembers() {
    this.members = this.membersAt(this.last());
    this.changeIndex = this.base.index + this.log.findLastIndex((entry) => entry.change) + 1;
    if (this.role === 'leader') this.trackPeers();
  }

  /** @param {(id: number) => boolean} agrees */
  majority(agrees) {
    const voters = this.members.voters;
    return voters.filter(agrees).length > voters.length / 2;
  }

  /**
   * @param {Change} change
   * @returns {Refusal}
   */
  change(change) {
    if (this.role !== 'leader') return 'not the leader';
    if (this.transfer) return 'a leadership transfer is under way';
    if (change.transition !== 0 || change.changes.length !== 1) return 'one server at a time';
    if (this.changeIndex > this.commit) return 'a change is under way';
    // An earlier leader may have begun a change that this one does not know.
    if (this.termAt(this.commit) !== this.term) return 'nothing is committed in this term yet';
    if (changed(this.members, change).voters.length === 0) return 'no voter would be left';
    this.append({ change });
  }

  // ---- Time and elections (§3.4)

  resetTimer() {
    this.elapsed = 0;
    this.timeout = this.electionTicks + Math.floor(this.random() * this.electionTicks);
  }

  /** @param {number} ticks */
  tick(ticks) {
    this.elapsed += ticks;
    if (this.role === 'leader') {
      this.expireTransfer(ticks);
      if (this.elapsed >= this.heartbeatTicks) this.broadcast();
    } else if (this.elapsed >= this.timeout) {
      this.campaign(false);
    }
  }

  /**
   * @param {number} term
   * @param {number | null} leader
   */
  follow(term, leader) {
    if (term > this.term) {
      this.term = term;
      this.vote = null;
    }
    if (this.role === 'leader') this.resetTimer();
    this.role = 'follower';
    this.leader = leader;
    this.transfer = null;
    for (const read of this.reads) this.emit('reads', { read: read.id });
    this.reads = [];
  }

  /**
   * @param {boolean} forced Whether voters have to answer although they hear a leader.
   * @returns {Refusal}
   */
  campaign(forced) {
    if (this.role === 'leader') return 'already the leader';
    this.resetTimer();
    // §4.2.2: until its removal is committed, a server may still be needed.
    const needed = this.changeIndex > this.commit && this.membersAt(this.changeIndex - 1).voters.includes(this.id);
    if (!needed && !this.members.voters.includes(this.id)) return 'not a voter';
    this.term += 1;
    this.vote = this.id;
    this.role = 'candidate';
    this.leader = null;
    this.votes = new Set([this.id]);
    const request = { type: 'RequestVote', lastIndex: this.last(), lastTerm: this.termAt(this.last()), forced };
    for (const to of this.members.voters) {
      if (to !== this.id) this.send(to, { ...request, votes_for: this.id });
    }
    this.countVotes();
  }

  /**
   * @param {number} from
   * @param {Fields} request
   */
  onRequestVote(from, request) {
    const lastTerm = this.termAt(this.last());
    const upToDate = request.lastTerm > lastTerm || (request.lastTerm === lastTerm && request.lastIndex >= this.last());
    if (request.term === this.term && upToDate && (this.vote === null || this.vote === from)) {
      this.vote = from;
      this.resetTimer();
      this.send(from, { type: 'RequestVoteReply', granted: true, votes_for: from });
    } else {
      this.send(from, { type: 'RequestVoteReply', granted: false });
    }
  }

  /**
   * @param {number} from
   * @param {Fields} reply
   */
  onRequestVoteReply(from, reply) {
    if (this.role !== 'candidate' || reply.term !== this.term || !reply.granted) return;
    this.votes.add(from);
    this.countVotes();
  }

  countVotes() {
    if (!this.majority((id) => this.votes.has(id))) return;
    this.role = 'leader';
    this.leader = this.id;
    this.peers = new Map();
    this.trackPeers();
    // Entries of earlier terms are committed only along with one of this term.
    this.append({ command: null });
  }

  // ---- Replication (§3.5, §3.6)

  /** @param {number} id A member other than this server. */
  peer(id) {
    return /** @type {Peer} */ (this.peers.get(id));
  }

  trackPeers() {
    const others = [...this.members.voters, ...this.members.learners].filter((id) => id !== this.id);
    for (const id of others) {
      if (!this.peers.has(id)) this.peers.set(id, { next: this.last() + 1, match: 0, round: 0, awaitsSnapshot: false });
    }
    for (const id of this.peers.keys()) {
      if (!others.includes(id)) this.peers.delete(id);
    }
  }

  /**
   * @param {string} command
   * @returns {Refusal}
   */
  propose(command) {
    if (this.role !== 'leader') return 'not the leader';
    if (this.transfer) return 'a leadership transfer is under way';
    this.append({ command });
  }

  /** @param {Omit<Entry, 'term'>} content */
  append(content) {
    this.write(this.last(), [{ term: this.term, ...content }]);
    this.broadcast();
  }

  broadcast() {
    this.elapsed = 0;
    for (const id of this.peers.keys()) this.replicate(id);
  }

  /** @param {number} to */
  replicate(to) {
    const prev = this.peer(to).next - 1;
    if (prev < this.base.index) return this.sendSnapshot(to);
    const entries = this.log.slice(prev - this.base.index, prev - this.base.index + this.batch);
    const request = { type: 'AppendEntries', prev, prevTerm: this.termAt(prev), entries, commit: this.commit };
    // §10.2.1: the followers may write the entries while this server does.
    // But a lone voter leads before its term is durable, and after a crash could lead that term again.
    const early = this.votes.size > 1 || this.termAt(this.durable) === this.term;
    this.send(to, { ...request, round: this.round }, early);
  }

  /**
   * @param {number} from
   * @param {Fields} request
   */
  onAppendEntries(from, request) {
    const { prev, entries } = /** @type {{prev: number, entries: Entry[]}} */ (request);
    /** @param {Fields} result */
    const reply = (result) => this.send(from, { type: 'AppendEntriesReply', round: request.round, ...result });
    // The sender may lead again when this arrives, so it must not confirm a read.
    if (request.term < this.term) return reply({ ok: false, round: 0 });
    this.follow(request.term, from);
    this.resetTimer();
    if (prev < this.base.index) return reply({ ok: true, holds: this.base.index });
    if (this.termAt(prev) !== request.prevTerm) return reply({ ok: false, retry: Math.min(prev, this.last() + 1) });
    // A late request may end before this log does, so only a conflict cuts the log.
    const firstNew = entries.findIndex((entry, offset) => this.termAt(prev + 1 + offset) !== entry.term);
    if (firstNew >= 0) this.write(prev + firstNew, entries.slice(firstNew));
    const holds = prev + entries.length;
    this.commit = Math.max(this.commit, Math.min(request.commit, holds));
    reply({ ok: true, holds });
  }

  /**
   * @param {number} from
   * @param {Fields} reply
   */
  onAppendEntriesReply(from, reply) {
    const peer = this.peers.get(from);
    if (this.role !== 'leader' || reply.term !== this.term || !peer) return;
    peer.round = Math.max(peer.round, reply.round ?? 0);
    if (reply.ok) {
      const isProgress = reply.holds > peer.match;
      peer.match = Math.max(peer.match, reply.holds);
      peer.next = Math.max(peer.next, peer.match + 1);
      if (isProgress && peer.next <= this.last()) this.replicate(from);
      if (from === this.transfer?.to) this.urgeSuccessor(from);
    } else if (reply.retry < peer.next) {
      peer.next = Math.max(reply.retry, peer.match + 1);
      this.replicate(from);
    }
    this.advanceCommit();
  }

  advanceCommit() {
    for (let index = this.last(); index > this.commit && this.termAt(index) === this.term; index--) {
      if (this.majority((id) => (id === this.id ? this.durable : this.peer(id).match) >= index)) this.commit = index;
    }
    this.serveReads();
    // §4.2.2: a leader that was removed steps down when that is committed.
    if (this.commit >= this.changeIndex && !this.members.voters.includes(this.id)) {
      this.broadcast();
      this.follow(this.term, null);
    }
  }

  // ---- Leadership transfers (§3.10)

  /**
   * @param {number} to
   * @returns {Refusal}
   */
  beginTransfer(to) {
    if (this.role !== 'leader') return 'not the leader';
    if (to === this.id || !this.members.voters.includes(to)) return 'not another voter';
    this.transfer = { to, ticksLeft: this.electionTicks };
    this.urgeSuccessor(to);
  }

  /** @param {number} to */
  urgeSuccessor(to) {
    if (this.peer(to).match === this.last()) this.send(to, { type: 'TimeoutNow' });
  }

  /** @param {number} ticks */
  expireTransfer(ticks) {
    if (!this.transfer) return;
    this.transfer.ticksLeft -= ticks;
    if (this.transfer.ticksLeft <= 0) this.transfer = null;
  }

  // ---- Snapshots (§5.1)

  /** @param {number} to */
  sendSnapshot(to) {
    const peer = this.peer(to);
    if (peer.awaitsSnapshot) return;
    peer.awaitsSnapshot = true;
    this.send(to, { type: 'InstallSnapshot', snapshot: this.snapshot.index, meta: this.snapshot });
  }

  /**
   * @param {number} from
   * @param {Fields} request
   */
  onInstallSnapshot(from, request) {
    if (request.term < this.term) return this.send(from, { type: 'InstallSnapshotReply', ok: false });
    this.follow(request.term, from);
    this.resetTimer();
    const snapshot = request.meta;
    if (snapshot.index > this.commit) {
      // A log that holds the snapshot's last entry may have acknowledged later ones, so it stays.
      if (this.termAt(snapshot.index) !== snapshot.term) this.install(snapshot);
      this.commit = snapshot.index;
    }
    this.send(from, { type: 'InstallSnapshotReply', ok: true, holds: snapshot.index });
  }

  /** @param {Snapshot} snapshot */
  install(snapshot) {
    this.snapshot = snapshot;
    this.base = snapshot;
    this.log = [];
    this.durable = snapshot.index;
    this.out.install = snapshot;
    this.findMembers();
  }

  // ---- Reads (§6.4)

  /**
   * @param {number} id
   * @returns {Refusal}
   */
  read(id) {
    if (this.role !== 'leader') return 'not the leader';
    this.round += 1;
    this.reads.push({ id, round: this.round });
    this.broadcast();
    this.serveReads();
  }

  serveReads() {
    // Until then, a new leader does not know what is committed.
    if (this.termAt(this.commit) !== this.term) return;
    while (this.reads.length > 0) {
      const read = this.reads[0];
      if (!this.majority((id) => id === this.id || this.peer(id).round >= read.round)) return;
      this.reads.shift();
      this.emit('reads', { read: read.id, index: this.commit });
    }
  }

  // ---- Lines

  /**
   * @param {string} list
   * @param {Fields} item
   */
  emit(list, item) {
    this.out[list] ??= [];
    this.out[list].push(item);
  }

  /**
   * @param {number} to
   * @param {Fields} message
   * @param {boolean} early Whether it may leave before this server's writes are durable.
   */
  send(to, message, early = false) {
    this.emit('send', { to, early, message: { ...message, term: this.term } });
  }

  /**
   * @param {number} from
   * @param {Fields} message
   */
  receive(from, message) {
    // §4.2.3: a removed server must not depose a leader that works.
    const hearsLeader = this.leader !== null && this.elapsed < this.electionTicks;
    if (message.type === 'RequestVote' && !message.forced && hearsLeader) return;
    if (message.term > this.term) this.follow(message.term, null);
    if (message.type === 'RequestVote') this.onRequestVote(from, message);
    else if (message.type === 'RequestVoteReply') this.onRequestVoteReply(from, message);
    else if (message.type === 'AppendEntries') this.onAppendEntries(from, message);
    else if (message.type === 'InstallSnapshot') this.onInstallSnapshot(from, message);
    else if (message.type !== 'TimeoutNow') this.onAppendEntriesReply(from, message);
    else if (message.term === this.term) this.campaign(true);
  }

  /**
   * @param {Fields} line
   * @returns {Refusal}
   */
  step(line) {
    if ('ticks' in line) return this.tick(line.ticks);
    if ('receive' in line) return this.receive(line.receive.from, line.receive.message);
    if ('propose' in line) return this.propose(line.propose);
    if ('change' in line) return this.change(line.change);
    if ('read' in line) return this.read(line.read);
    if ('campaign' in line) return this.campaign(true);
    if ('transfer' in line) return this.beginTransfer(line.transfer);
    if ('compact' in line) return this.compact(line.compact);
    if ('snapshot' in line) this.snapshot = line.snapshot;
    if ('durable' in line) {
      this.durable = line.durable;
      if (this.role === 'leader') this.advanceCommit();
    }
    const receiver = this.peers.get(line.sent ?? line.lost);
    if (receiver) receiver.awaitsSnapshot = false;
  }

  /** @param {Refusal} refuse */
  answer(refuse) {
    const { role, term, vote, leader, commit, writtenAfter: after } = this;
    const log = after === null ? undefined : { after, entries: this.log.slice(after - this.base.index) };
    const ticks = Math.max(1, (role === 'leader' ? this.heartbeatTicks : this.timeout) - this.elapsed);
    const answer = { role, term, vote, leader, commit, log, ticks, refuse, ...this.out };
    this.out = {};
    this.writtenAfter = null;
    return answer;
  }
}

const DECLARED = {
  members_change: true,
  supports: ['read', 'limits'],
  semantics: { configuration: 'when_appended', confirms_answers: true },
};

const servers = new Map();
require('node:readline').createInterface({ input: process.stdin }).on('line', (text) => {
  const line = JSON.parse(text);
  if (line.stop) {
    servers.delete(line.server);
    return;
  }
  if (line.start) servers.set(line.server, new Server(line.start));
  const server = servers.get(line.server);
  const answer = line.start ? { ...server.answer(), ...DECLARED } : server.answer(server.step(line));
  process.stdout.write(JSON.stringify(answer) + '\n');
});
