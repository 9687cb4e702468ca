"""A cluster of PySyncObj in one process, with simulated links and a simulated clock."""

import random
from collections import deque
from collections.abc import Callable, Iterable
from itertools import permutations
from typing import Any

import pysyncobj.syncobj
from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated
from pysyncobj.node import Node
from pysyncobj.transport import Transport

TICK = 0.01  # in seconds, like all times here


class Server(SyncObj):
    """A replicated list of commands, with the default settings of the library."""

    def __init__(self, id: int, others: Iterable[int], transport: Transport) -> None:
        conf = SyncObjConf(autoTick=False)
        super().__init__(Node(id), map(Node, others), conf, transport=transport)
        self.applied: list[str] = []

    @replicated
    def add(self, command: str) -> None:
        self.applied.append(command)


class SimulatedTransport(Transport):
    """What the library uses instead of sockets."""

    def __init__(self, cluster: "Cluster", id: int) -> None:
        super().__init__(None, None, None)
        self.cluster = cluster
        self.id = id

    def send(self, node: Node, message: Any) -> bool:
        return self.cluster.send(self.id, node.id, message)


class Cluster:
    """Servers with the ids 1, 2 and so on, and the links between them.

    Like TCP, a link keeps the order of messages, and loses them only when it breaks.
    """

    def __init__(self, size: int, delay: float = TICK) -> None:
        random.seed(1)  # for the election timeouts of the library
        self.now = 0.0
        pysyncobj.syncobj.monotonicTime = lambda: self.now
        self.delay = delay
        self.delays: dict[tuple[int, int], float] = {}  # of links that are slower
        # From one server to another: messages, and when each of them arrives.
        self.links: dict[tuple[int, int], deque[tuple[float, Any]]] = {}
        self.succeeded: list[str] = []  # commands of which a client was told so
        ids = set(range(1, size + 1))
        self.transports = {id: SimulatedTransport(self, id) for id in ids}
        self.servers = {id: Server(id, ids - {id}, self.transports[id]) for id in ids}
        self.connect(ids)

    def connect(self, *groups: set[int]) -> None:
        """Connect the servers within each group, and break all other links."""
        wanted = {link for group in groups for link in permutations(group, 2)}
        for source, target in self.links.keys() - wanted:
            del self.links[source, target]
            self.transports[source]._onNodeDisconnected(Node(target))
        for source, target in wanted - self.links.keys():
            self.links[source, target] = deque()
            self.transports[source]._onNodeConnected(Node(target))

    def send(self, source: int, target: int, message: Any) -> bool:
        link = self.links.get((source, target))
        if link is None:
            return False
        link.append((self.now + self.delays.get((source, target), self.delay), message))
        return True

    def run(self, seconds: float, until: Callable[[], bool] = lambda: False) -> None:
        """Let time pass, but stop as soon as a condition holds."""
        end = self.now + seconds
        while self.now < end and not until():
            self.now += TICK
            for (source, target), link in self.links.items():
                if link and link[0][0] <= self.now:
                    _, message = link.popleft()
                    self.transports[target]._onMessageReceived(Node(source), message)
            for server in self.servers.values():
                server.doTick()

    def wait_for_leader(self, candidates: set[int]) -> int:
        """Run until one of these servers leads and the others follow it."""

        def leaders() -> list[int]:
            return [id for id in candidates if self.servers[id]._isLeader()]

        self.run(10, until=lambda: bool(leaders()))
        self.run(0.5)
        return leaders()[0]

    def propose(self, id: int, command: str) -> None:
        """Let a client send a command to this server."""

        def answer(_: None, error: int) -> None:
            if error == FAIL_REASON.SUCCESS:
                self.succeeded.append(command)

        self.servers[id].add(command, callback=answer)
