// Summarises a whole run as tracks: one for each server, one for the network, and one for each result that clients get.
//
// A track has periods, which last from one moment to another, and marks, which are single moments.

/** The actions that inject a fault into one server. */
const SERVER_FAULTS = new Set([
  "crash", "stop", "lose_power", "terminate", "abandon", "pause", "skew", "busy",
  "break_disk", "stall", "damage", "keep_fault", "mistake",
]);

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
  let isElecting = false;
  for (const moment of moments) {
    const step = moment.headings.findLast(({ kind }) => kind === "step");
    if (step) { isElecting = ["elect", "wake", "campaign"].includes(step.step); }
    moment.servers.forEach((server, place) => {
      if (moment.place === 0 || server !== moment.before[place]) { enterPeriod(tracks[place], moment, serverPeriod(server)); }
    });
    for (const thing of moment.things) {
      const { verb, server } = thing.kind === "done" ? actsOn(thing.action) : thing;
      // These steps move a clock to its next timer, which is no fault.
      if (verb === "skew" && isElecting) { continue; }
      if (SERVER_FAULTS.has(verb) || thing.kind === "preempted") {
        tracks[server - 1].marks.push({ moment, look: "fault", words: thing.text });
      }
    }
  }
  return tracks;
}

function networkTrack({ moments }) {
  const track = newTrack("network");
  const cutLinks = new Set();
  const name = ({ from, to }) => `n${from} ⇥ n${to}`;
  let cutAt = null;
  for (const moment of moments) {
    for (const { action } of moment.things) {
      if (action?.cut) {
        cutLinks.add(name(action.cut));
        // A partition cuts its links one by one, but is one fault.
        if (cutAt === moment.time) { track.marks.pop(); }
        track.marks.push({ moment, look: "fault", words: `cut: ${Array.from(cutLinks).join(", ")}` });
        cutAt = moment.time;
      } else if (action?.mend || action === "mend_all") {
        if (action.mend) { cutLinks.delete(name(action.mend)); } else { cutLinks.clear(); }
        cutAt = null;
      }
    }
    enterPeriod(track, moment, cutLinks.size ? { look: "cut", words: "links are cut" } : { look: "up", words: "no link is cut" });
  }
  return track;
}

function resultTracks({ moments }) {
  const [succeeded, refused, timedOut] = ["succeeded", "refused", "timed out"].map(newTrack);
  for (const moment of moments) {
    for (const thing of moment.things) {
      if (thing.kind === "answered") {
        const track = thing.refused ? refused : succeeded;
        track.marks.push({ moment, look: track.name, words: moment.things.find(({ to }) => to)?.text ?? track.name });
      } else if (thing.kind === "superseded" || (thing.kind === "gave_up" && !thing.refused)) {
        timedOut.marks.push({ moment, look: "timed-out", words: thing.text });
      }
    }
  }
  return [succeeded, refused, timedOut];
}

/** The tracks that have something to show, and the moments of all faults and new leaders, in order. */
function makeOverview(history) {
  const hasMarks = ({ marks }) => 0 < marks.length;
  const cluster = serverTracks(history).concat([networkTrack(history)].filter(hasMarks));
  // Without annotations only timeouts are known, which would look as if nothing had succeeded.
  const results = history.run.annotations ? resultTracks(history).filter(hasMarks) : [];
  const milestones = cluster.flatMap(({ marks, periods }) => marks.concat(periods.filter(({ look }) => look === "leader")));
  return {
    tracks: cluster.concat(results),
    milestones: milestones.map(({ moment }) => moment).sort((one, other) => one.place - other.place),
  };
}
