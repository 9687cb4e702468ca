"""The evidence by which a failure of etcd is attributed to a bug. These rules are model-labelled."""

import re
from collections.abc import Callable

from traces import Crash, Event, Trace, action, logs, touches

DATABASE = r"/snap/db$"
# A commit of bbolt syncs its pages, and then its meta page.
SYNCS_PER_COMMIT = 2
# How long after a pause the stale read of 20418 may be answered.
SOON_NS = 500_000_000
# The number of responses that can wait on a stream of watches.
WATCH_BUFFER = 128


def since_last(events: list[Event], is_wanted: Callable[[Event], object]) -> list[Event]:
    """Returns the events from the last wanted one on, or none."""
    positions = [position for position, event in enumerate(events) if is_wanted(event)]
    return events[positions[-1]:] if positions else []


def commits(events: list[Event]) -> bool:
    return SYNCS_PER_COMMIT <= sum(touches(event, "sync", DATABASE) for event in events)


def saved_index_apart(crash: Crash) -> bool:
    """The applier was held between its index and its write, and the database committed."""
    hold = since_last(crash.before, lambda event: event["kind"] == "preempted")
    in_window = r"apply_auth.go:46,|server.go:(216\d|21[7-9]\d|220\d)$"
    if not hold or not (re.search(in_window, hold[0]["before"]) or hold[0]["place"].startswith("IsRegistered")):
        return False
    return commits(hold) and not any(action(event, "resume") for event in hold)


def undoes_rename(crash: Crash, source: str) -> bool:
    renames = [event for event in crash.before if touches(event, "rename", source)]
    return bool(renames) and any(touches(event, "undone", DATABASE) and re.search(source, event["text"])
                                 for event in crash.undone)


def interrupted_defragmentation(crash: Crash) -> bool:
    """The last commit that survived is that of a defragmentation."""
    begun = since_last(crash.before, lambda event: logs(event, "starting defragment"))
    copying = since_last(begun, lambda event: touches(event, "create", r"db\.tmp"))
    return bool(begun) and not commits(copying) or undoes_rename(crash, r"db\.tmp")


def is_ahead(server: int, message: str) -> bool:
    """The server has a higher revision than another for the same write, or in the end."""
    same_write = r"`(\S+), version \d+, revision (\d+)` on n(\d+), and `\1, version \d+, revision (\d+)` on n(\d+)"
    for _, revision, one, other_revision, other in re.findall(same_write, message):
        if revision != other_revision:
            return server == int(one if int(other_revision) < int(revision) else other)
    end = re.search(rf"n{server} reports index (\d+), but .* stays at (\d+)", message)
    return end is not None and int(end[2]) < int(end[1])


def lost_revision(crash: Crash) -> bool:
    return any(logs(event, "compaction encountered error.*future revision") for event in crash.after)


def read_is_stale(trace: Trace) -> bool:
    """A read failed just after a pause, during which another server repeated its ReadIndex."""
    pause = since_last(trace.events, lambda event: action(event, "pause"))
    resumed = since_last(pause, lambda event: action(event, "resume"))
    return (trace.violation["check"] == "Linearizability"
            and any(logs(event, "ReadIndex.*retrying|resending ReadIndex") for event in pause)
            and bool(resumed) and resumed[-1]["time_ns"] - resumed[0]["time_ns"] < SOON_NS)


def has_local_snapshot(crash: Crash) -> bool:
    """The last snapshot file is the server's own, and not one that it has received."""
    last = since_last(crash.before, lambda event: logs(event, "triggering snapshot|restored snapshot"))
    return bool(last) and logs(last[0], "triggering") is not None


def replaces_snapshot(crash: Crash) -> bool:
    """The defragmentation of an old database has renamed its copy over a received one."""
    received = since_last(crash.before, lambda event: touches(event, "rename", r"\.snap\.db$"))
    for event in received:
        if logs(event, "closed old backend"):
            break
        if touches(event, "rename", r"db\.tmp"):
            return True
    return False


def applies_in_part(trace: Trace) -> bool:
    """One server has refused a transaction for its compacted read, and the states differ soon afterwards."""
    refused = since_last(trace.events, lambda event: logs(event, "write-pair failed.*has been compacted"))
    return bool(refused) and refused[-1]["time_ns"] - refused[0]["time_ns"] < 4 * SOON_NS


def old_leader_revokes(trace: Trace) -> bool:
    """A leader was held up, and had a successor before the lease was last renewed."""
    times = re.search(r"at (?:(\d+)m)?([\d.]+)s, but", trace.violation["message"])
    if not times:
        return False
    renewal = (60 * int(times[1] or 0) + float(times[2])) * 1e9
    leaders = [it["server"] for it in trace.events if it.get("branch") == "becomes_leader" and it["time_ns"] < renewal]
    old = set(leaders[-2:-1]) - set(leaders[-1:])
    soon = [event for event in trace.events if 0 < event["time_ns"] - renewal < 6 * SOON_NS]
    return any(action(it, "resume") in old or logs(it, "slow fdatasync") and it["server"] in old for it in soon)


def causes_of_watch(trace: Trace) -> set[str]:
    found = re.match(r"(.*): watcher \d+ of (c\d+ #\d+) \(watch on n(\d+)\) expects revision (\d+)",
                     trace.violation["message"])
    if not found:
        return set()
    problem, call, server, expected = found[1], found[2], int(found[3]), int(found[4])
    begun, first = next(it for it in trace.records("watch") if it[0]["target"] == f"record {call}")
    own = [event for event in trace.events if event.get("server") == server]
    has_restored = any(logs(event, "restored mvcc store") and begun["time_ns"] <= event["time_ns"] for event in own)
    compactions = {revision for _, revision in trace.records("compact")}
    skips = problem == "a watch skips events"
    rules = {
        "15220": problem == "a progress notification overtakes events",
        "15271": problem == "a watch repeats events" and has_restored,
        "17529": skips and WATCH_BUFFER < first["Watchers"] and expected < max(compactions, default=0),
        "18089": skips and first["Watchers"] <= WATCH_BUFFER and expected in compactions,
        "20221 notices": problem == "a progress notification goes back" and first["From"] == expected,
        "20221 events": problem == "a watch gets events from before its start" and has_restored,
    }
    return {bug for bug, applies in rules.items() if applies}


def causes_of_panic(trace: Trace) -> set[str]:
    message = trace.violation["message"]
    crashes = [crash for crash in trace.crashes if crash.server in trace.blamed]
    if "max entry size limit exceeded, recBytes" in message:
        return {"15069"}
    if "failed to open snapshot backend" in message and trace.has_line("found orphaned .snap.db"):
        return {"18055"}
    if "util.go:143" in message:
        return {"14891"}
    if "too many learner" in message:
        return {"19563"}
    if "failed to recover v3 backend" in message and crashes:
        if any(map(replaces_snapshot, crashes)):
            return {"20271"}
        if any(touches(event, "undone", r"\.snap\.db$|/snap/db$") and "rename" in event["text"]
               for event in crashes[-1].undone):
            return {"undone rename"}
        if has_local_snapshot(crashes[-1]) and any("call list-alarms" in it.get("text", "") for it in trace.events):
            return {"14429"}
    return set()


def causes(trace: Trace) -> set[str]:
    if trace.violation["check"] == "Panic":
        return causes_of_panic(trace)
    if trace.violation["message"].startswith("a lease ends early"):
        return {"17425"} if old_leader_revokes(trace) else set()
    if trace.violation["check"] == "History":
        return causes_of_watch(trace)
    if "not supported for learner" in trace.violation["message"]:
        return {"19563"}
    if not trace.has_wrong_data():
        return set()
    if read_is_stale(trace):
        return {"20418"}
    if applies_in_part(trace):
        return {"18667"}
    crashes = [crash for crash in trace.crashes if crash.server in trace.blamed]
    # Unlike the other evidence, this never occurs without harm.
    if any(map(lost_revision, crashes)):
        return {"17780"}
    rules = {"13766": saved_index_apart, "20271": replaces_snapshot,
             "undone rename": lambda crash: undoes_rename(crash, r"\.snap\.db")}
    found = {bug for bug, rule in rules.items() if any(map(rule, crashes))}
    # Many interrupted defragmentations are harmless. A put that is applied twice raises the revision.
    if any(interrupted_defragmentation(crash) and is_ahead(crash.server, trace.violation["message"])
           for crash in crashes):
        found.add("14685")
    # A single server that loses a write in no other way has answered before its log was durable.
    if not found and crashes and trace.violation["check"] == "Linearizability" and len(trace.servers) == 1:
        return {"14370"}
    return found


def causes_since_3_5_6(trace: Trace) -> set[str]:
    """From 3.5.6 on, the evidence of these bugs is harmless."""
    return causes(trace) - {"13766", "14370", "14429", "14685"}
