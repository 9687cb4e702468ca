// Summarises a whole run as tracks: one for each server, one each for the network and the membership, and one for
// each result that clients get.
//
// A track has periods, which last from one moment to another, and marks, which are single moments.

function newTrack(name) { return { name, periods: [], marks: [] }; }

/** Begins a period, unless the last one is the same. */
function enterPeriod({ periods }, moment, { look, words }) {
  const last = periods.at(-1);
  if (last?.words === words) { return; }
  if (last) { last.until = moment; }
  periods.push({ moment, until: null, look, words });
}

function serverPeriod({ id, status, role, term }) {
  if (status === "paused") { return { look: "paused", words: `n${id} is paused` }; }
  if (!isUp(status)) { return { look: "down", words: `n${id} is down` }; }
  if (role !== "leader") { return { look: "up", words: `n${id} is running` }; }
  return { look: "leader", words: `n${id} is the leader${term ? ` of term ${term}` : ""}` };
}

function serverTracks({ moments, size }) {
  const tracks = Array.from({ length: size }, (_, place) => newTrack(`n${place + 1}`));
  for (const moment of moments) {
    moment.servers.forEach((server, place) => {
      if (moment.place === 0 || server !== moment.before[place]) { enterPeriod(tracks[place], moment, serverPeriod(server)); }
    });
    for (const thing of moment.things.filter(({ topics }) => topics.some(topic => SERVER_FAULTS.has(topic)))) {
      const { server } = thing.action ? actsOn(thing.action) : thing;
      tracks[server - 1].marks.push({ moment, look: "fault", words: thing.text });
    }
  }
  return tracks;
}

function networkTrack({ moments }) {
  const track = newTrack("network");
  const cutLinks = new Set();
  const name = ({ from, to }) => `n${from} ⇥ n${to}`;
  for (const moment of moments) {
    for (const { action, topics } of moment.things) {
      if (action?.cut) { cutLinks.add(name(action.cut)); }
      if (action?.mend) { cutLinks.delete(name(action.mend)); }
      if (action === "mend_all") { cutLinks.clear(); }
      if (topics.includes(PARTITION)) {
        track.marks.push({ moment, look: "fault", words: `cut: ${Array.from(cutLinks).join(", ")}` });
      }
    }
    enterPeriod(track, moment, cutLinks.size ? { look: "cut", words: "links are cut" } : { look: "up", words: "no link is cut" });
  }
  return track;
}

/** A track with a mark for each thing of one topic. `wordsOf` describes such a thing. */
function topicTrack({ moments }, topic, { name, look, wordsOf }) {
  const things = moments.flatMap(moment => moment.things).filter(({ topics }) => topics.includes(topic));
  const marks = things.map(thing => ({ moment: thing.moment, look, words: wordsOf(thing) ?? name }));
  return { ...newTrack(name), marks };
}

function membershipTrack(history) {
  const wordsOf = ({ moment, text }) => moment.things.find(({ kind }) => kind === "members")?.text ?? text;
  return topicTrack(history, MEMBERSHIP_CHANGE, { name: "members", look: "change", wordsOf });
}

function resultTracks(history) {
  const response = ({ moment }) => moment.things.find(({ to }) => to)?.text;
  return [
    topicTrack(history, SUCCESS, { name: "succeeded", look: "succeeded", wordsOf: response }),
    topicTrack(history, REFUSAL, { name: "refused", look: "refused", wordsOf: response }),
    topicTrack(history, TIMEOUT, { name: "timed out", look: "timed-out", wordsOf: ({ text }) => text }),
  ];
}

/** The tracks that have something to show, and the moments of all faults and new leaders, in order. */
function makeOverview(history) {
  const hasMarks = ({ marks }) => 0 < marks.length;
  const cluster = serverTracks(history).concat([networkTrack(history)].filter(hasMarks));
  const membership = [membershipTrack(history)].filter(hasMarks);
  // Without annotations only timeouts are known, which would look as if nothing had succeeded.
  const results = history.run.annotations ? resultTracks(history).filter(hasMarks) : [];
  const milestones = cluster.flatMap(({ marks, periods }) => marks.concat(periods.filter(({ look }) => look === "leader")));
  return {
    tracks: cluster.concat(membership, results),
    milestones: milestones.map(({ moment }) => moment).sort((one, other) => one.place - other.place),
  };
}
