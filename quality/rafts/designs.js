// Runs examples/js-raft/raft.js or joint-raft.js, or a mutant of either, with another correct design:
//
//   node designs.js RAFT.js SWITCH...
//
// With `--list` instead of the switches, it prints their names as JSON.
// Both Rafts restart their log at its snapshot, so that design needs no switch.
'use strict';

/**
 * @typedef {Record<string, any>} Fields A server, a message or a line.
 * @typedef {(server: Fields, original: Function, ...args: any[]) => any} Replacement
 */

const [file, ...chosen] = process.argv.slice(2);
const source = require('fs').readFileSync(file, 'utf8').replace(/^#!.*/, '');
const exported = "return [Server.prototype, typeof DECLARED === 'undefined' ? declarations : DECLARED];";
const [prototype, declared] = new Function('require', `${source}\n${exported}`)(require);
const hasPreVotes = 'onRequestPreVote' in prototype;
/** The method that gets each line. */
const INPUT = hasPreVotes ? 'handle' : 'step';

/**
 * @param {string} method
 * @param {Replacement} replacement
 */
function replace(method, replacement) {
  const original = prototype[method];
  /** @param {any[]} args */
  prototype[method] = function (...args) {
    return replacement(this, original.bind(this), ...args);
  };
}

/** @param {(line: Fields, server: Fields) => void} edit */
function editInputs(edit) {
  replace(INPUT, (server, original, line) => {
    edit(line, server);
    return original(line);
  });
}

/** @param {(answer: Fields) => void} edit */
function editAnswers(edit) {
  replace('answer', (_, original, refusal) => {
    const answer = original(refusal);
    edit(answer);
    return answer;
  });
}

// ---- Pre-votes for the Raft that has none (dissertation, §9.6)

/** @type {Replacement} */
function askForPreVotes(server, campaign, forced) {
  /** @type {number[]} */
  const voters = server.members.voters;
  if (forced || server.role === 'leader' || voters.length < 2 || !voters.includes(server.id)) return campaign(forced);
  server.resetTimer();
  server.role = 'pre-candidate';
  server.leader = null;
  server.preVotes = new Set([server.id]);
  server.stand = campaign;
  const lastIndex = server.last();
  const message = { type: 'RequestPreVote', term: server.term + 1, lastIndex, lastTerm: server.termAt(lastIndex) };
  for (const to of voters) {
    if (to !== server.id) server.emit('send', { to, message });
  }
}

/** @type {(server: Fields, request: Fields) => boolean} */
function grantsPreVote(server, request) {
  const lastTerm = server.termAt(server.last());
  const upToDate = request.lastTerm > lastTerm || (request.lastTerm === lastTerm && request.lastIndex >= server.last());
  const hearsLeader = server.leader !== null && server.elapsed < server.electionTicks;
  return request.term > server.term && upToDate && !hearsLeader;
}

/** @type {Replacement} */
function receivePreVotes(server, receive, from, message) {
  if (message.type === 'RequestPreVote') {
    const type = grantsPreVote(server, message) ? 'RequestPreVoteReply' : 'PreVoteRefusedReply';
    server.send(from, { type, asked: message.term });
  } else if (message.type === 'PreVoteRefusedReply') {
    if (message.term > server.term) server.follow(message.term, null);
  } else if (message.type !== 'RequestPreVoteReply') {
    receive(from, message);
  } else if (server.role === 'pre-candidate' && message.asked === server.term + 1) {
    server.preVotes.add(from);
    if (server.majority((/** @type {number} */ id) => server.preVotes.has(id))) server.stand(false);
  }
}

// ---- Followers that pull their entries, as in Kafka
//
// A follower has one open fetch, which names its last entry and thereby acknowledges it. The leader
// holds a fetch until it has news, or until its next heartbeat is due. Otherwise it only announces its
// term. The names are those that docs/any-language.md recommends.

const FETCH = 'AppendEntriesReply';
const ANSWER = 'AppendEntries';
const ANNOUNCEMENT = 'BeginTerm';

/**
 * The last index up to `index` whose entry is not from a later term than `term`, or else the log's base.
 * @type {(server: Fields, index: number, term: number) => number}
 */
function lastIndexWithin(server, index, term) {
  let found = Math.min(index, server.last());
  while (found > server.base.index && server.termAt(found) > term) found--;
  return found;
}

/** @type {(server: Fields, round: number) => void} */
function sendFetch(server, round) {
  const lastIndex = server.last();
  const lastTerm = server.termAt(lastIndex);
  server.fetches = (server.fetches ?? 0) + 1;
  // The count begins again after a restart, so the ID also names the end of the log.
  server.openFetch = `${server.fetches}:${lastTerm}@${lastIndex}`;
  // Entries of earlier terms may differ from the leader's.
  const holds = lastTerm === server.term ? lastIndex : undefined;
  const message = { type: FETCH, term: server.term, id: server.openFetch, lastIndex, lastTerm, holds, round };
  server.emit('send', { to: server.leader, message });
}

/** @type {(server: Fields, from: number, fetch: Fields) => void} */
function onFetch(server, from, fetch) {
  const peer = server.peers.get(from);
  if (server.role !== 'leader' || !peer) return;
  peer.silence = 0;
  (peer.held ??= []).push(fetch);
  const matches = server.termAt(fetch.lastIndex) === fetch.lastTerm;
  if (!matches || fetch.lastIndex < server.last() || fetch.round < server.round) server.replicate(from);
  if (matches) server.onAppendEntriesReply(from, { ...fetch, ok: true, holds: fetch.lastIndex });
}

/** @type {Replacement} */
function answerFetches(server, replicate, to) {
  const peer = server.peer(to);
  if ((peer.silence ?? Infinity) > server.electionTicks / 2) server.send(to, { type: ANNOUNCEMENT });
  for (const { id, lastIndex, lastTerm } of peer.held?.splice(0) ?? []) {
    const index = lastIndexWithin(server, lastIndex, lastTerm);
    const indexTerm = server.termAt(index);
    peer.answers = id;
    if (index < server.base.index || indexTerm > lastTerm) {
      server.sendSnapshot(to);
    } else if (index < lastIndex || indexTerm < lastTerm) {
      server.send(to, { type: ANSWER, diverges: { index, term: indexTerm } });
    } else {
      peer.next = lastIndex + 1;
      server.sent.delete(to);
      replicate(to);
    }
  }
}

/** @type {Replacement} */
function sendAsPuller(server, send, to, message, early) {
  if (message.type === ANSWER) send(to, { ...message, id: server.peer(to).answers }, early);
  else if (message.type === FETCH || message.type === 'InstallSnapshotReply') sendFetch(server, message.round ?? 0);
  else send(to, message, early);
}

/** @type {Replacement} */
function receiveAsPuller(server, receive, from, message) {
  const { type, term, diverges } = message;
  if (![FETCH, ANSWER, ANNOUNCEMENT, 'InstallSnapshot', 'StaleTermReply'].includes(type)) return receive(from, message);
  if (term > server.term) server.follow(term, null);
  if (type === 'StaleTermReply') return;
  if (term < server.term) return server.send(from, { type: 'StaleTermReply' });
  if (type === FETCH) return onFetch(server, from, message);
  if (type === 'InstallSnapshot') return receive(from, message);
  if (server.leader === null) {
    server.follow(term, from);
    server.resetTimer();
    return sendFetch(server, 0);
  }
  // Only the answer to the open fetch delays an election. A repeated announcement does not.
  if (message.id !== server.openFetch) return;
  if (!diverges) return receive(from, message);
  server.write(lastIndexWithin(server, diverges.index, diverges.term), []);
  server.resetTimer();
  sendFetch(server, 0);
}

/**
 * A voter campaigns if its fetch is lost. A learner cannot, so it fetches again.
 * @type {Replacement}
 */
function tickAsPuller(server, tick, ticks) {
  const timesOut = server.role === 'follower' && server.elapsed + ticks >= server.timeout;
  for (const peer of server.peers.values()) peer.silence = (peer.silence ?? Infinity) + ticks;
  tick(ticks);
  if (timesOut && server.leader !== null) sendFetch(server, 0);
}

// ---- The switches

const ADD_VOTER = 0;

/** @type {Record<string, string>} A grant and a refusal have the same name. */
const OWN_NAMES = { RequestPreVote: 'Poll', RequestPreVoteReply: 'PollReply', PreVoteRefusedReply: 'PollReply' };

/** @type {Record<string, () => void>} */
const SWITCHES = {
  // Every election begins with a pre-vote, whatever the run's settings are.
  'pre-votes'() {
    if (hasPreVotes) return editInputs((_, server) => (server.limits.pre_vote = true));
    replace('campaign', askForPreVotes);
    replace('receive', receivePreVotes);
    replace(INPUT, (server, original, line) => (line.campaign ? server.campaign(false) : original(line)));
  },
  // Pre-votes have other names, and the term that their sender is in.
  'own-names'() {
    editAnswers((answer) => {
      for (const send of answer.send ?? []) {
        const type = OWN_NAMES[send.message.type];
        if (type) send.message = { type, term: answer.term, data: send.message };
      }
    });
    editInputs(({ receive }) => {
      if (receive?.message.data) receive.message = receive.message.data;
    });
  },
  // Only the timer starts an election.
  'no-campaign'() {
    const refusal = 'only by the timer';
    if (hasPreVotes) replace('onCampaign', () => refusal);
    else replace(INPUT, (_, original, line) => (line.campaign ? refusal : original(line)));
  },
  // A server stays a follower during its pre-vote.
  'no-role'() {
    editAnswers((answer) => {
      if (answer.role === 'pre-candidate') answer.role = 'follower';
    });
  },
  // No server reports its leader.
  'no-leader'() {
    editAnswers((answer) => (answer.leader = null));
  },
  // Missed ticks are skipped, as in a loop that sleeps.
  'single-ticks'() {
    editInputs((line) => {
      if (line.ticks) line.ticks = 1;
    });
    editAnswers((answer) => (answer.ticks = 1));
  },
  // Followers fetch their entries.
  pull() {
    if (hasPreVotes) throw new Error('joint-raft.js is built around a pipeline, so it cannot pull');
    replace('replicate', answerFetches);
    replace('send', sendAsPuller);
    replace('receive', receiveAsPuller);
    replace('tick', tickAsPuller);
  },
  // A server must be a learner before it can vote (dissertation, §4.2.1).
  'learners-first'() {
    replace(hasPreVotes ? 'onChange' : 'change', (server, original, change) => {
      const { learners } = hasPreVotes ? server.conf : server.members;
      /** @type {(step: Fields) => boolean} */
      const addsStranger = (step) => step.type === ADD_VOTER && !learners.includes(step.node_id);
      return change.changes.some(addsStranger) ? 'only a learner can become a voter' : original(change);
    });
  },
  // A server does nothing until its write is durable, and is never restarted.
  synchronous() {
    declared.semantics.writes = 'before_next_input';
    declared.lacks_persistence = true;
    editAnswers((answer) => {
      for (const send of answer.send ?? []) send.early = false;
    });
  },
};

if (chosen.includes('--list')) {
  console.log(JSON.stringify(Object.keys(SWITCHES)));
  process.exit();
}

for (const name of chosen) {
  if (!(name in SWITCHES)) throw new Error(`unknown switch ${name}; expected one of ${Object.keys(SWITCHES)}`);
  SWITCHES[name]();
}
