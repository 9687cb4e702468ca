"""PySyncObj as a program that wavetank can test, without log compaction and changes of members.

The log of the library begins with an entry that wavetank does not know, so its indexes are lower by one.
"""

import json
import random
import sys
from typing import Any

import pysyncobj.syncobj as library
from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated
from pysyncobj.journal import MemoryJournal
from pysyncobj.node import Node
from pysyncobj.transport import Transport

ROLES = ["follower", "candidate", "leader"]
TYPES = {
    "request_vote": "RequestVote",
    "response_vote": "RequestVoteReply",
    "append_entries": "AppendEntries",
    "next_node_idx": "AppendEntriesReply",
    "timeout_now": "TimeoutNow",
}
COMMAND, NO_OP = b"\0", b"\1"
SEMANTICS = {"links": "ordered", "writes": "before_next_input"}
MIN_BATCH_BYTES = 256  # The library splits an entry that exceeds a batch, which this adapter cannot show.
library.PIPE_NOTIFIER_ENABLED = False  # It wakes threads, and here are none.
Entry = tuple[bytes, int, int]  # what the library stores: command, index, term


def to_json(entry: Entry) -> dict[str, Any]:
    command, _, term = entry
    text = library.pickle.loads(command[1:])[1][0] if command.startswith(COMMAND) else None
    return {"term": term, "command": text}


def from_json(logged: dict[str, Any], index: int) -> Entry:
    text = logged["command"]
    command = NO_OP if text is None else COMMAND + library.pickle.dumps((0, (text,)))
    return command, index, logged["term"]


class Log(SyncObj):
    """What is replicated."""

    @replicated
    def add(self, command: str) -> None:
        pass


class Server(Transport):
    """A server, and what its library uses instead of sockets."""

    def __init__(self, start: dict[str, Any]) -> None:
        super().__init__(None, None, None)
        self.id = start["id"]
        self.random = random.Random(start["seed"])
        self.now = 0  # in ticks
        self.sent: list[dict[str, Any]] = []
        self.election_ticks = start["election_ticks"]
        limits = start.get("limits", {})
        conf = SyncObjConf(
            autoTick=False,
            raftMinTimeout=self.election_ticks,
            raftMaxTimeout=2 * self.election_ticks - 1,
            connectionTimeout=2 * self.election_ticks,
            appendEntriesPeriod=start["heartbeat_ticks"],
            leaderFallbackTimeout=self.election_ticks if limits.get("check_quorum", True) else sys.maxsize,
            appendEntriesUseBatch=self.random.choice([False, True]),
            appendEntriesBatchSizeBytes=max(MIN_BATCH_BYTES, limits.get("message_bytes", 0)),
            commandsWaitLeader=False,
            logCompactionMinEntries=sys.maxsize,
            logCompactionMinTime=sys.maxsize,
        )
        self.journal = MemoryJournal()
        self.journal.add(NO_OP, 1, 0)
        for index, logged in enumerate(start["log"], 2):
            self.journal.add(*from_json(logged, index))
        self.journal.setCurrentTerm(start["term"], start["vote"])
        self.known = self.journal[1:]  # what wavetank knows of the log
        peers = [Node(id) for id in start["voters"] if id != self.id]
        self.enter()
        self.raft = Log(Node(self.id), peers, conf, transport=self)
        for peer in peers:
            self._onNodeConnected(peer)

    def enter(self) -> None:
        """Give the library the clock, the random numbers and the disk of this server."""
        library.monotonicTime = lambda: self.now
        library.random = self.random
        library.createJournal = lambda _: self.journal

    def send(self, node: Node, message: dict[str, Any]) -> bool:
        message = {"term": self.raft.raftCurrentTerm, **message, "type": TYPES[message["type"]]}
        if message["type"] == "RequestVote":
            message["votes_for"] = self.id
        elif message["type"] == "RequestVoteReply":
            message["votes_for"] = node.id
        elif message["type"] == "AppendEntries":
            message["entries"] = [to_json(entry) for entry in message["entries"]]
        elif message["type"] == "AppendEntriesReply" and message["success"]:
            message["holds"] = message["next_node_idx"] - 2
        self.sent.append({"to": node.id, "message": message})
        return True

    def receive(self, sender: int, message: dict[str, Any]) -> None:
        names = {name: type for type, name in TYPES.items()}
        message["type"] = names[message["type"]]
        if "entries" in message:
            entries = enumerate(message["entries"], message["prevLogIdx"] + 1)
            message["entries"] = [from_json(logged, index) for index, logged in entries]
        self._onMessageReceived(Node(sender), message)

    def handle(self, event: dict[str, Any]) -> dict[str, Any]:
        """Do what an event calls for, and return the answer to it."""
        self.enter()
        self.sent = []
        refusal = None
        leads = self.raft._isLeader()
        if "ticks" in event:
            self.now += event["ticks"]
        elif "receive" in event:
            self.receive(event["receive"]["from"], event["receive"]["message"])
        elif "propose" in event and leads:
            self.raft.add(event["propose"])
        elif "campaign" in event and not leads:
            self.now += 2 * self.election_ticks
        elif "transfer" in event and leads:
            refusal = self.transfer(Node(event["transfer"]))
        elif not event.keys() & {"start", "durable"}:
            refusal = "leads already" if leads else "does not lead"
        self.raft.doTick()
        return self.answer(refusal)

    def transfer(self, successor: Node) -> str | None:
        """Ask for a transfer. The library refuses it at once if the successor lags."""
        reasons: list[int] = []
        self.raft.transferLeadership(successor, lambda _, reason: reasons.append(reason))
        return None if reasons == [FAIL_REASON.SUCCESS] else "the successor is not ready"

    def answer(self, refusal: str | None) -> dict[str, Any]:
        leader = self.raft._getLeader()
        answer = {
            "role": ROLES[self.raft._SyncObj__raftState],
            "term": self.raft.raftCurrentTerm,
            "vote": self.journal.getVotedForNodeId(),
            "leader": leader and leader.id,
            "commit": self.raft.raftCommitIndex - 1,
            "send": self.sent,
            "refuse": refusal,
            "semantics": SEMANTICS,
            "supports": ["limits"],
        }
        log = self.journal[1:]
        if log != self.known:
            answer["log"] = {"after": 0, "entries": [to_json(entry) for entry in log]}
            self.known = log
        return answer


servers: dict[int, Server] = {}
for line in sys.stdin:
    event = json.loads(line)
    if "stop" in event:
        del servers[event["server"]]
        continue
    if "start" in event:
        servers[event["server"]] = Server(event["start"])
    print(json.dumps(servers[event["server"]].handle(event)), flush=True)
