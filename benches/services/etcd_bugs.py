"""The evidence by which a failure of etcd is attributed to a bug. These rules are model-labelled."""

import re
from collections.abc import Callable

from traces import Crash, Event, Trace, action, logs, touches

DATABASE = r"/snap/db$"
# A commit of bbolt syncs its pages, and then its meta page.
SYNCS_PER_COMMIT = 2
# How long after a pause the stale read of 20418 may be answered.
SOON_NS = 500_000_000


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


def causes_of_panic(trace: Trace) -> set[str]:
    message = trace.violation["message"]
    crashes = [crash for crash in trace.crashes if crash.server in trace.blamed]
    if "max entry size limit exceeded, recBytes" in message:
        return {"15069"}
    if "failed to open snapshot backend" in message and trace.has_line("found orphaned .snap.db"):
        return {"18055"}
    if "failed to recover v3 backend" in message and crashes:
        if any(touches(event, "undone", r"\.snap\.db$|/snap/db$") and "rename" in event["text"]
               for event in crashes[-1].undone):
            return {"undone rename"}
        if has_local_snapshot(crashes[-1]) and trace.has_line("operator: list alarms"):
            return {"14429"}
    return set()


def causes(trace: Trace) -> set[str]:
    if trace.violation["check"] == "Panic":
        return causes_of_panic(trace)
    if not trace.has_wrong_data():
        return set()
    if read_is_stale(trace):
        return {"20418"}
    crashes = [crash for crash in trace.crashes if crash.server in trace.blamed]
    # Unlike the other evidence, this never occurs without harm.
    if any(map(lost_revision, crashes)):
        return {"17780"}
    rules = {"13766": saved_index_apart, "undone rename": lambda crash: undoes_rename(crash, r"\.snap\.db")}
    found = {bug for bug, rule in rules.items() if any(map(rule, crashes))}
    # Many interrupted defragmentations are harmless. A put that is applied twice raises the revision.
    if any(interrupted_defragmentation(crash) and is_ahead(crash.server, trace.violation["message"])
           for crash in crashes):
        found.add("14685")
    # A single server that loses a write in no other way has answered before its log was durable.
    if not found and crashes and trace.violation["check"] == "Linearizability" and len(trace.servers) == 1:
        return {"14370"}
    return found
