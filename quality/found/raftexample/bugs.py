"""Shows bugs of etcd's raftexample 3.4 with real processes on loopback, and its default settings.

    GO111MODULE=off GOPATH=/usr/share/gocode go build -o raftexample go.etcd.io/etcd/contrib/raftexample
    python3 bugs.py ./raftexample

It needs strace, which kills a server at an exact system call. Each bug prints what it has seen.
"""

import http.client
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path

PROGRAM = Path(sys.argv[1]).resolve()
# raftexample takes a snapshot after this many entries, and keeps as many in its log.
SNAPSHOT_ENTRIES = 10_000
SECTOR_BYTES = 512
PATIENCE_SECONDS = 10


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


def happens(condition: Callable[[], object]) -> bool:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        if deadline < time.monotonic():
            return False
        time.sleep(0.05)
    return True


class Cluster:
    def __init__(self, folder: Path, size: int) -> None:
        self.folder = folder
        self.peers = ",".join(f"http://127.0.0.1:{free_port()}" for _ in range(size))
        self.ports = {server: free_port() for server in range(1, size + 1)}
        self.processes: dict[int, subprocess.Popen[bytes]] = {}

    def start(self, server: int, wrapper: Sequence[str] = ()) -> None:
        flags = ["-id", str(server), "-cluster", self.peers, "-port", str(self.ports[server])]
        with (self.folder / f"{server}.log").open("wb") as log:
            command = [*wrapper, str(PROGRAM), *flags]
            self.processes[server] = subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log)

    def run_until_killed(self, server: int, call: str, *filters: str) -> None:
        """Runs a server, and kills it when it makes this system call."""
        self.start(server, ["strace", "-f", "-e", f"trace={call}", "-e", f"inject={call}:signal=KILL", *filters])
        self.processes[server].wait(6 * PATIENCE_SECONDS)

    def kill(self, server: int) -> None:
        self.processes[server].kill()
        self.processes[server].wait()

    def get(self, server: int) -> bytes | None:
        """Returns the body of the response, or None if the server does not listen."""
        connection = http.client.HTTPConnection("127.0.0.1", self.ports[server])
        try:
            connection.request("GET", "/key")
            return connection.getresponse().read()
        except OSError:
            return None
        finally:
            connection.close()

    def put(self, server: int, value: bytes, times: int = 1) -> None:
        assert happens(lambda: self.get(server) is not None)
        connection = http.client.HTTPConnection("127.0.0.1", self.ports[server])
        for _ in range(times):
            connection.request("PUT", "/key", value)
            connection.getresponse().read()
        connection.close()
        assert happens(lambda: self.get(server) == value)

    def snapshots(self, server: int) -> list[Path]:
        return sorted(self.folder.glob(f"raftexample-{server}-snap/*.snap"))

    def restart(self, server: int) -> str:
        """Starts a server again, and says how that goes."""
        self.start(server)
        process = self.processes[server]
        if not happens(lambda: process.poll() is not None or self.get(server) is not None):
            return "it runs, but never listens for clients"
        # A server may open its port just before it fails.
        time.sleep(1)
        if process.poll() is None:
            return "not seen"
        printed = (self.folder / f"{server}.log").read_text().split("\n\ngoroutine")[0]
        return f"it exits: {printed.splitlines()[-1]}"


def killed_during_the_first_start(cluster: Cluster) -> str:
    """The WAL's folder exists but is empty, and the next start fails to create it."""
    cluster.run_until_killed(1, "fallocate")
    return cluster.restart(1)


def torn_last_record(cluster: Cluster) -> str:
    """A power loss drops the last sector of a record. etcd calls wal.Repair, but raftexample does not."""
    value = b"x" * 4 * SECTOR_BYTES
    cluster.start(1)
    cluster.put(1, value)
    cluster.kill(1)
    with next(cluster.folder.glob("raftexample-1/*.wal")).open("r+b") as wal:
        end = wal.read(1 << 20).index(value) + len(value)
        wal.seek(end - end % SECTOR_BYTES - SECTOR_BYTES)
        wal.write(bytes(4 * SECTOR_BYTES))
    return cluster.restart(1)


def restarted_with_a_snapshot(cluster: Cluster) -> str:
    """readCommits returns after the replay only if there is no snapshot, so main blocks forever."""
    cluster.start(1)
    cluster.put(1, b"x", SNAPSHOT_ENTRIES + 10)
    assert happens(lambda: cluster.snapshots(1))
    cluster.kill(1)
    return cluster.restart(1)


def killed_while_installing_a_snapshot(cluster: Cluster) -> str:
    """The commit index is saved before the snapshot that it belongs to."""
    for server in (1, 2, 3):
        cluster.start(server)
    cluster.put(3, b"x")
    cluster.kill(3)
    # A write that was forwarded to the old leader is lost.
    time.sleep(5)
    cluster.put(1, b"y", 2 * SNAPSHOT_ENTRIES + 1_000)
    assert happens(lambda: len(cluster.snapshots(1)) == len(cluster.snapshots(2)) == 2)
    names = {cluster.snapshots(server)[-1].name for server in (1, 2)}
    cluster.run_until_killed(3, "openat", *(f"--trace-path=raftexample-3-snap/{name}" for name in names))
    return cluster.restart(3)


def snapshot_before_the_last_entry_is_applied(cluster: Cluster) -> str:
    """publishEntries does not wait for the store. This is a race, so not every snapshot shows it."""
    cluster.start(1)
    # The first two entries are the configuration and the leader's empty entry.
    cluster.put(1, b"3")
    connection = http.client.HTTPConnection("127.0.0.1", cluster.ports[1])
    for index in range(4, 2 * SNAPSHOT_ENTRIES + 1_000):
        connection.request("PUT", "/key", str(index))
        connection.getresponse().read()
    connection.close()
    for snapshot in cluster.snapshots(1):
        last_index = int(snapshot.stem.split("-")[1], 16)
        if f'"{last_index}"'.encode() not in snapshot.read_bytes():
            return f"the snapshot at index {last_index} lacks that entry's write"
    return "not seen"


def show(bug: Callable[[Cluster], str], size: int) -> None:
    with tempfile.TemporaryDirectory() as folder:
        cluster = Cluster(Path(folder), size)
        try:
            print(f"{bug.__name__.replace('_', ' ')}: {bug(cluster)}", flush=True)
        finally:
            for server in cluster.processes:
                cluster.kill(server)


show(killed_during_the_first_start, size=1)
show(torn_last_record, size=1)
show(restarted_with_a_snapshot, size=1)
show(killed_while_installing_a_snapshot, size=3)
show(snapshot_before_the_last_entry_is_applied, size=1)
