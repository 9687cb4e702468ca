"""The evidence by which a failure of NATS is attributed to a bug. These rules are model-labelled."""

import re

from traces import Event, Trace, action, logs, touches

STREAM_LOG = r"_js_/S-[^/]+(/msgs(/\d+\.blk)?)?$"
META_LOG = r"_js_/_meta_(/msgs(/\d+\.blk)?|/snapshots.*)?$"
IN_STREAM = r"RAFT \[(\w+) - S-[^\]]+\] "
SKIPS_TERM = IN_STREAM + r"Our first entry \[\d+:(\d+)\] does not match request from follower \[\d+:\2\]"
# How long after an election the snapshot of 5700 may delete the stream.
SOON_NS = 2_000_000_000


def cause_of_deletion(trace: Trace) -> str | None:
    """In 5700, a new metadata leader with an intact log deletes the stream first. `None` means no deletion."""
    elected: dict[int, int] = {}
    damaged: set[int] = set()
    for position, event in enumerate(trace.events):
        if logs(event, "Self is new JetStream cluster metadata leader"):
            elected = {event["server"]: event["time_ns"]}
        elif touches(event, "undone", META_LOG) or logs(event, r"_meta_\] Truncating|Detected orphaned stream"):
            damaged.add(event["server"])
        elif touches(event, "rename", "streams/S$"):
            if event["server"] in damaged or SOON_NS <= event["time_ns"] - elected.get(event["server"], -SOON_NS):
                return "deleted stream"
            # These are one defect. 6888 is Jepsen's report of its symptom after kills alone.
            faults = {name for name in ("crash", "lose_power") for it in trace.events[:position] if action(it, name)}
            return "6888" if faults == {"crash"} else "5700"
    return None


def forgotten_term(trace: Trace) -> list[Event]:
    """Returns the events of the term that applied the disputed message, unless the next leader has applied it too."""
    disputed = re.search(r"message (\d+) is", trace.violation["message"])
    if not disputed:
        return []
    start = 0
    has_message: dict[int, bool] = {}
    for position, event in enumerate(trace.events):
        if (match := logs(event, r"^applied (\d+)")) and int(disputed[1]) <= int(match[1]):
            has_message[event["server"]] = True
        elif touches(event, "undone", STREAM_LOG) and event["server"] in has_message:
            has_message[event["server"]] = False
        elif logs(event, IN_STREAM + "Switching to leader"):
            if has_message:
                return [] if has_message.get(event["server"]) else trace.events[start:position]
            start = position
    return []


def losers(term: list[Event]) -> set[int]:
    """Returns the servers on which a power loss has destroyed a part of the stream's Raft log."""
    return {event["server"] for event in term if touches(event, "undone", STREAM_LOG)}


def obeys_old_leader(term: list[Event]) -> bool:
    """Finds a server that drops entries for a deposed leader, and then votes for a candidate without them."""
    leader = logs(term[0], IN_STREAM) if term else None
    misled: dict[str, bool] = {}
    dropped: dict[str, tuple[int, int]] = {}
    offered: dict[str, tuple[int, int]] = {}
    for event in term:
        if leader and (match := logs(event, IN_STREAM + r'AppendEntry updating leader to "(\w+)"')):
            misled[match[1]] = match[2] != leader[1]
        # A candidate logs its conversion, unless the leader is older than its log.
        elif match := logs(event, IN_STREAM + "(Sending out voteRequest|Received append entry in candidate state)"):
            misled[match[1]] = match[2].startswith("Sending")
        elif match := logs(event, IN_STREAM + r"AppendEntry detected pindex less than ours: (\d+):\d+ vs (\d+):(\d+)"):
            if misled.get(match[1]) and int(match[2]) < int(match[3]):
                dropped[match[1]] = int(match[3]), int(match[4])
        elif match := logs(event, IN_STREAM + r"Received a voteRequest .* lastTerm:(\d+) lastIndex:(\d+)"):
            offered[match[1]] = int(match[2]), int(match[3])
        elif match := logs(event, IN_STREAM + "Sending a voteResponse .*granted:true"):
            voter = match[1]
            if voter in offered and offered[voter] < dropped.get(voter, (0, 0)):
                return True
    return False


def votes_while_empty(trace: Trace) -> bool:
    """A server that has lost its disk votes for a leader that lacks messages, before it has heard from any."""
    empty: set[int] = set()
    has_voted = False
    applied: dict[int, int] = {}
    highest = 0
    for event in trace.events:
        if touches(event, "damaged", "^$"):
            empty.add(event["server"])
            applied[event["server"]] = 0
        elif match := logs(event, r"^applied (\d+)"):
            applied[event["server"]] = int(match[1])
            highest = max(highest, int(match[1]))
        elif logs(event, IN_STREAM + "AppendEntry"):
            empty.discard(event["server"])
            has_voted = False
        elif logs(event, IN_STREAM + "Sending a voteResponse .*granted:true"):
            has_voted |= event["server"] in empty
        elif has_voted and logs(event, IN_STREAM + "Switching to leader"):
            if applied.get(event["server"], 0) < highest:
                return True
            has_voted = False
    return False


def causes_of_damage(trace: Trace) -> set[str]:
    def has_damaged(pattern: str) -> bool:
        return any(touches(event, "damaged", pattern) for event in trace.events)

    if has_damaged("_meta_/snapshots") and trace.has_line("Snapshot corrupt") and cause_of_deletion(trace):
        return {"7556"}
    if has_damaged(r"streams/S/msgs/\d+\.blk") and "(missing)" in trace.violation["message"]:
        return {"7549"}
    return {"7038"} if votes_while_empty(trace) and trace.has_wrong_data() else set()


def causes(trace: Trace) -> set[str]:
    if "has the sequence number 0," in trace.violation["message"]:
        return {"5827"}
    if any(touches(event, "damaged", "") for event in trace.events):
        return causes_of_damage(trace)
    if trace.violation["check"] == "Liveness" and (cause := cause_of_deletion(trace)):
        return {cause}
    if not trace.has_wrong_data():
        return set()
    term = forgotten_term(trace)
    found = {"5661"} if obeys_old_leader(term) else set()
    if losers(term):
        found.add("6041")
    # This line also appears where it does no harm.
    if not found and trace.has_line(SKIPS_TERM):
        found.add("perhaps 6027")
    return found


def causes_without_syncs(trace: Trace) -> set[str]:
    """The two reports have one cause, and differ in how many servers lose the disputed message."""
    count = len(losers(forgotten_term(trace)))
    if count == 0 or cause_of_deletion(trace):
        return set()
    return {"7564" if len(trace.servers) < 2 * count else "7567"}


def causes_with_syncs(trace: Trace) -> set[str]:
    """These releases sync their log, so a power loss destroys only what was not acknowledged."""
    return causes(trace) - {"6041"}
