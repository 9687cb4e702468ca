"use strict";
// Selects the events of a run that are shown, and mixes in the annotations of `backdrop.rs` as if they were events.

function isHeading({ kind }) { return kind === "step" || kind === "remark"; }

/** As in a text trace, entries have a line only where a leader creates them. JSON shows that only in the text. */
function hasLine({ kind, text }) { return kind !== "entries" || /^n\d+ appends /.test(text); }

function isRecovery({ kind }) { return kind === "clients_stopped"; }

/** TCP segments are most of a service's trace, but show nothing except a number of bytes. */
function isSegment({ kind, message }) { return (kind === "message" || kind === "lost") && message === "Tcp"; }

/** A service's line has its own level, if any. Characters that would break or reorder a row are escaped, as in text traces. */
function serviceLine({ server, target, message }) {
  const escaped = letter => ({ "\t": "\\t", "\n": "\\n", "\r": "\\r" })[letter] || `\\u{${letter.codePointAt(0).toString(16)}}`;
  return `n${server} ${target}: ${message}`.replace(/[\p{Cc}\u2028-\u202e\u2066-\u2069]/gu, escaped);
}

/** An annotation needs a text only if it can be alone in its event. */
function asEvent(annotation) {
  const { kind, server, client, is_leader: isLeader, applied, base } = annotation;
  const texts = {
    status: `n${server} status: ${isLeader ? "leader, " : ""}applied ${applied}`,
    compacted: `n${server} has a snapshot to ${base?.term}@${base?.index}`,
    membership_changed: `n${server} applies a membership change`,
    clients_stopped: "the recovery phase begins: the faults are healed",
    superseded: `c${client} gives up waiting, and sends its next request`,
  };
  return { ...annotation, text: texts[kind] || "", isAnnotation: true };
}

function shownEvents(run, showsSegments) {
  // The recovery phase may stop its own clients again.
  const recovery = run.annotations?.find(isRecovery);
  const annotations = (run.annotations || []).filter(annotation => annotation === recovery || !isRecovery(annotation));
  const storyTexts = new Map(run.story.map(({ place, text }) => [place, text.trim()]));
  const lit = new Set(run.path);
  const shown = [];
  let next = 0;
  const annotateUpTo = event => {
    for (; annotations[next]?.event <= event; next += 1) { shown.push(asEvent(annotations[next])); }
  };
  run.trace.forEach((thing, place) => {
    // A heading and a violation have the number of the event that they follow.
    annotateUpTo(isHeading(thing) || thing.kind === "violation" ? thing.event : thing.event - 1);
    thing.lit = lit.has(place);
    if (place in run.later_members) { thing.members = run.later_members[place]; }
    if (thing.kind === "entries" && thing.lit) { thing.text = storyTexts.get(place); }
    if (run.is_service && thing.kind === "logged") { thing.text = serviceLine(thing); }
    if (showsSegments || thing.lit || !isSegment(thing)) { shown.push(thing); }
  });
  annotateUpTo(Infinity);
  return shown;
}
