"""The evidence by which a failure of NATS is attributed to a bug. These rules are model-labelled."""

from traces import Trace, action, logs, touches

RAFT_LOG = r"_js_/[^/]+(/msgs(/\d+\.blk)?)?$"
STREAM_LOG = r"_js_/S-[^/]+(/msgs(/\d+\.blk)?)?$"
IN_STREAM = r"RAFT \[(\w+) - S-[^\]]+\] "
# How long after an election the snapshot of 5700 may delete the stream.
SOON_NS = 2_000_000_000


def losers(trace: Trace, files: str) -> set[int]:
    """Returns the servers on which a power loss has destroyed a part of these files."""
    return {crash.server for crash in trace.crashes if any(touches(it, "undone", files) for it in crash.undone)}


def cause_of_deletion(trace: Trace) -> str | None:
    """Returns `None` if no server has deleted the stream."""
    elected = -SOON_NS
    for position, event in enumerate(trace.events):
        if logs(event, "Self is new JetStream cluster metadata leader"):
            elected = event["time_ns"]
        if touches(event, "rename", "streams/S$"):
            is_intact = not losers(trace, "_meta_") and not trace.has_line(r"_meta_\] Resetting WAL")
            if not is_intact or SOON_NS <= event["time_ns"] - elected:
                return "deleted stream"
            # 6888 is Jepsen's report of this symptom after kills, and probably the same defect.
            was_killed = any(action(earlier, "crash") for earlier in trace.events[:position])
            return "6888" if was_killed else "5700"
    return None


def follows_old_leader(trace: Trace) -> set[str]:
    """Finds followers that accept entries from a leader after they have voted for its successor."""
    campaigns: dict[str, int] = {}
    leaderships: dict[str, int] = {}
    votes: dict[str, int] = {}
    misled: set[str] = set()
    found = set()
    for event in trace.events:
        if match := logs(event, IN_STREAM + r"Sending out voteRequest \{term:(\d+)"):
            campaigns[match[1]] = int(match[2])
        elif match := logs(event, IN_STREAM + "Switching to leader"):
            leaderships[match[1]] = campaigns.get(match[1], 0)
        elif match := logs(event, IN_STREAM + r"Sending a voteResponse &\{term:(\d+) .*granted:true"):
            votes[match[1]] = int(match[2])
        elif match := logs(event, IN_STREAM + r'AppendEntry updating leader to "(\w+)"'):
            misled.discard(match[1])
            if leaderships.get(match[2], 0) < votes.get(match[1], 0):
                misled.add(match[1])
        elif (match := logs(event, IN_STREAM + "Truncating and repairing WAL")) and match[1] in misled:
            found.add("5661")
    return found


def causes(trace: Trace) -> set[str]:
    if not trace.has_wrong_data():
        return set()
    if cause := cause_of_deletion(trace):
        return {cause}
    found = follows_old_leader(trace)
    if losers(trace, STREAM_LOG):
        found.add("6041")
    if trace.has_line(IN_STREAM + r"Our first entry \[\d+:(\d+)\] does not match request from follower \[\d+:\2\]"):
        found.add("6027")
    return found


def causes_without_syncs(trace: Trace) -> set[str]:
    """The two reports have one cause, and differ in how many servers lose power."""
    count = len(losers(trace, RAFT_LOG))
    if not trace.has_wrong_data() or count == 0:
        return set()
    return {"7564" if len(trace.servers) < 2 * count else "7567"}


def causes_with_syncs(trace: Trace) -> set[str]:
    """These releases sync their log, so a power loss destroys only what was not acknowledged."""
    return causes(trace) - {"6041"}
