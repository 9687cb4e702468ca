// Names the kinds of events that a reader looks for. The header counts them, the strip marks them, and search finds them.
//
// An event's own text may not contain the usual word: an election reads "candidate → leader", and a partition "cut".

/**
 * @param {string} noun
 * @param {{plural?: string, synonyms?: string}} forms `synonyms` are only for search
 */
function newTopic(noun, { plural = `${noun}s`, synonyms = "" } = {}) {
  return { noun, plural, words: `${noun} ${plural} ${synonyms}` };
}

const ELECTION = newTopic("election", { synonyms: "elected new leader" });
const MEMBERSHIP_CHANGE = newTopic("membership change");
const COMPACTION = newTopic("compaction", { synonyms: "compacted" });
const PARTITION = newTopic("partition", { synonyms: "partitioned network fault" });
const LOST_MESSAGE = newTopic("lost message");
const REJECTED_MESSAGE = newTopic("rejected message", { synonyms: "peer" });
const DATA_LOSS = newTopic("data loss", { plural: "crashes with data loss" });
const SUCCESS = newTopic("operation succeeded", { plural: "operations answered" });
const REFUSAL = newTopic("request refused", { plural: "requests refused" });
const FAILURE = newTopic("operation failed", { plural: "operations failed" });
const TIMEOUT = newTopic("operation timed out", { plural: "operations abandoned", synonyms: "timeouts" });
const DISK_FAULT = newTopic("disk fault");
const OPERATOR_ERROR = newTopic("operator error");
const CLOCK_SKEW = newTopic("clock skew");
const PREEMPTION = newTopic("preemption");

/** The actions that inject a fault into one server. A `skew` is one only if the trace says so. */
const FAULT_OF_ACTION = {
  crash: newTopic("crash", { plural: "crashes", synonyms: "crashed" }),
  lose_power: newTopic("power loss", { plural: "power losses", synonyms: "crashes crashed" }),
  stop: newTopic("stop", { synonyms: "stopped" }),
  terminate: newTopic("termination"),
  abandon: newTopic("permanently lost server"),
  pause: newTopic("pause", { synonyms: "paused" }),
  skew: CLOCK_SKEW,
  busy: newTopic("busy state machine"),
  break_disk: DISK_FAULT,
  stall: newTopic("disk stall", { synonyms: "stalled" }),
  damage: DISK_FAULT,
  keep_fault: newTopic("lasting fault"),
  mistake: OPERATOR_ERROR,
  wipe: OPERATOR_ERROR,
};

const SERVER_FAULTS = new Set([...Object.values(FAULT_OF_ACTION), PREEMPTION]);

/** What the header counts, in this order. */
const COUNTED_TOPICS = [ELECTION, MEMBERSHIP_CHANGE, ...SERVER_FAULTS, PARTITION, LOST_MESSAGE];

function topicsOfAction({ action, effect }) {
  if (action.cut) { return [PARTITION]; }
  const fault = FAULT_OF_ACTION[actsOn(action).verb];
  const losesData = 0 < effect.crashed?.bytes_lost;
  return [fault, losesData && DATA_LOSS].filter(Boolean);
}

/** The topics of an event or annotation, regardless of what came before it. */
function topicsOf(thing) {
  switch (thing.kind) {
    case "elected": return [ELECTION];
    case "membership_changed": return [MEMBERSHIP_CHANGE];
    case "compacted": return [COMPACTION];
    case "done": return topicsOfAction(thing);
    case "preempted": return [PREEMPTION];
    case "lost": return [LOST_MESSAGE];
    case "refused": return thing.from ? [REJECTED_MESSAGE] : [];
    case "answered": return [thing.refused ? REFUSAL : SUCCESS];
    case "gave_up": return [thing.refused ? FAILURE : TIMEOUT];
    case "superseded": return [TIMEOUT];
    default: return [];
  }
}

function isMend({ action }) { return Boolean(action?.mend) || action === "mend_all"; }

/** Whether a change of a clock is a fault. Many steps move clocks only to let time pass. */
function skewsClock({ action, moment }, run) {
  if (run.annotations) { return moment.things.some(({ kind }) => kind === "clock_skewed"); }
  // A stored trace has no annotations. Of its changes, only a new drift is certain to be a fault.
  return action.skew.ppm !== 0 && action.skew.forward === "0";
}

/** Gives each thing that happened its `topics`. */
function assignTopics(moments, run) {
  let lastCut = null;
  for (const { things, time } of moments) {
    for (const thing of things) {
      thing.topics = topicsOf(thing).filter(topic => topic !== CLOCK_SKEW || skewsClock(thing, run));
      if (isMend(thing)) { lastCut = null; }
      if (thing.topics.includes(PARTITION)) {
        // A partition cuts its links one by one, but is one fault. It is complete with the last cut.
        if (lastCut?.moment.time === time) { lastCut.topics = []; }
        lastCut = thing;
      }
    }
  }
}

function topicsAt({ things }) { return things.flatMap(({ topics }) => topics); }

/** Such as "3 elections, 2 crashes". */
function countTopics(moments) {
  const all = moments.flatMap(topicsAt);
  const counts = COUNTED_TOPICS.flatMap(topic => {
    const count = all.filter(other => other === topic).length;
    return count ? [`${count} ${count === 1 ? topic.noun : topic.plural}`] : [];
  });
  return counts.join(", ");
}
