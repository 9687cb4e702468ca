"""Reads the JSON trace of a failing run."""

import json
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any

Event = dict[str, Any]

WRONG_DATA = ("Linearizability", "StateMachineSafety", "History", "Assertion")


@dataclass
class Crash:
    """A crash of one server, with the events of the processes before and after it."""

    server: int
    before: list[Event]
    undone: list[Event]
    after: list[Event]


def action(event: Event, *names: str) -> int | None:
    """Returns the server to which one of these actions was applied."""
    done = event.get("action")
    for name in names:
        if isinstance(done, dict) and name in done:
            return done[name]["server"] if isinstance(done[name], dict) else done[name]
    return None


def logs(event: Event, pattern: str) -> re.Match[str] | None:
    return re.search(pattern, event["message"]) if event["kind"] == "logged" else None


def touches(event: Event, operation: str, pattern: str) -> bool:
    return event.get("operation") == operation and re.search(pattern, event["file"]) is not None


class Trace:
    def __init__(self, lines: Iterable[str]) -> None:
        records = [json.loads(line) for line in lines]
        self.events: list[Event] = [record for record in records if "kind" in record]
        violations = [record["violation"] for record in records if "violation" in record]
        if not violations:
            raise ValueError("the replay of a failed seed was aborted or has passed; try it with --check-determinism")
        self.violation = violations[0]
        self.servers = {event["server"] for event in self.events if "server" in event}
        self.blamed = set(self.violation.get("about", {}).get("servers") or self.servers)
        self.crashes = [crash for server in sorted(self.servers) for crash in self.crashes_of(server)]

    def crashes_of(self, server: int) -> Iterator[Crash]:
        events: list[Event] = []
        undone: list[Event] = []
        for event in self.events:
            if action(event, "crash", "lose_power") == server:
                crash = Crash(server, events, [], [])
                events = crash.after
                undone = crash.undone
                yield crash
            elif server in (event.get("server"), action(event, "pause", "resume")):
                (undone if event.get("operation") == "undone" else events).append(event)

    def has_line(self, pattern: str) -> bool:
        return any(logs(event, pattern) for event in self.events)

    def records(self, operation: str) -> Iterator[tuple[Event, Any]]:
        """Yields the values that an operation has recorded, each with its event."""
        for event in self.events:
            if event.get("target", "").startswith("record") and (match := logs(event, f"^{operation} (.*)")):
                yield event, json.loads(match[1])

    def has_wrong_data(self) -> bool:
        kind = self.violation.get("about", {}).get("kind")
        return self.violation["check"] in WRONG_DATA or kind == "members-disagree"
