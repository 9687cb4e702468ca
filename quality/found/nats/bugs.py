#!/usr/bin/env python3
"""Reproduces bugs of NATS 2.15.3 with real processes: bugs.py NATS_SERVER [CASE...]

Each case returns its evidence, or None if the bug did not show. No case changes a server's files.
"""

import os
import signal
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import SERVERS, Client, Cluster, api, insist


def configure(action: str = "CREATE", **options: object) -> dict:
    return api(f"STREAM.{action}.W", {"name": "W", "subjects": ["W.>"], "num_replicas": 3, **options})


def publish(count: int, subject: str = "W.a") -> None:
    for _ in range(count):
        if "error" in insist(subject, "x" * 1000):
            return


def publish_during(action, seconds: int) -> int:
    """Returns the number of acknowledged messages."""
    end = time.monotonic() + seconds

    def run() -> int:
        client, count = Client(), 0
        while time.monotonic() < end:
            try:
                count += "error" not in client.request("W.a")
            except OSError:
                client = Client()
            time.sleep(0.002)
        return count

    with ThreadPoolExecutor() as pool:
        publishers = [pool.submit(run) for _ in range(4)]
        time.sleep(0.2)
        action()
        return sum(publisher.result() for publisher in publishers)


def restart(cluster: Cluster, how: int = signal.SIGKILL, servers: tuple = SERVERS) -> None:
    cluster.stop(servers, how)
    cluster.start(servers)


def wrong_last_id(cluster: Cluster):
    """One publish whose condition fails takes the stream out of service, with default options."""
    cluster.start(options="")
    configure()
    publish(1)
    Client().request("W.a", header="Nats-Expected-Last-Msg-Id: other")
    time.sleep(2)
    if "error" in (response := insist("W.a")):
        return response, cluster.logged("critical write error")


def compressed_tail(cluster: Cluster):
    """After a kill, the last block is compressed while the replay appends to it. This is a race."""
    cluster.start()
    configure(compression="s2")
    for how in [signal.SIGTERM, signal.SIGKILL] * 4:
        publish(20)
        if line := cluster.logged("compression reader"):
            return line, cluster.counts()
        restart(cluster, how)


def skipped_purge(cluster: Cluster):
    """After a kill, the replay stores the messages again, but skips a purge with `keep`."""
    cluster.start()
    configure()
    publish(10)
    api("STREAM.PURGE.W", {"keep": 2})
    publish(1)
    before = cluster.counts()
    restart(cluster, servers=(3,))
    time.sleep(10)
    if (after := cluster.counts()) != before:
        return before, after


def empty_block(cluster: Cluster):
    """An empty block without a key counts as corrupt. Here, encryption is turned on."""
    cluster.start(servers=(1,))
    time.sleep(3)
    cluster.stop()
    cluster.start(servers=(1,), options="key: example")
    time.sleep(3)
    return cluster.logged("Can't start JetStream")


def mirror_with_gap(cluster: Cluster):
    """Only the leader of a new mirror skips to the origin's first message. A gap then stops the followers."""
    cluster.start(options="")
    configure()
    publish(10)
    api("STREAM.PURGE.W", {"seq": 6})
    publish(1, "W.b")
    mirror = {"name": "W", "filter_subject": "W.b", "opt_start_seq": 1}
    api("STREAM.CREATE.C", {"name": "C", "num_replicas": 3, "mirror": mirror})
    counts = cluster.counts("C")
    if line := cluster.logged("critical write error"):
        return line, counts


def scale_up(cluster: Cluster):
    """A kill of all servers drops the messages that were stored during a scale-up. This is a race."""
    cluster.start()
    configure(num_replicas=1)
    publish_during(lambda: configure("UPDATE"), seconds=2)
    before = cluster.counts()
    restart(cluster)
    if "error" in insist("W.a"):
        return before, cluster.counts(), cluster.logged("catchup aborted")


def moved_interest(cluster: Cluster):
    """A new replica drops messages for which it has no consumer yet. This is a race."""
    cluster.start(options="")
    leader = configure(num_replicas=1, retention="interest")["cluster"]["leader"]
    api("CONSUMER.CREATE.W.c", {"stream_name": "W", "config": {"durable_name": "c", "ack_policy": "explicit"}})
    acknowledged = publish_during(lambda: api("STREAM.PEER.EVACUATE.W", {"peer": leader}), seconds=4)
    time.sleep(20)
    if (stored := api("STREAM.INFO.W")["state"]["messages"]) < acknowledged:
        return f"{acknowledged} acknowledged, none consumed, {stored} stored"


def excessive_purge(cluster: Cluster):
    """A purge that empties the last block leaves its start unchanged. The next one counts those messages again."""
    cluster.start(options="")
    configure()
    publish(5)
    api("STREAM.MSG.DELETE.W", {"seq": 5, "no_erase": True})
    api("STREAM.PURGE.W", {"seq": 5})
    publish(5)
    api("STREAM.PURGE.W", {"seq": 7})
    if (counts := cluster.counts()) != [4] * len(SERVERS):
        return counts, Client().request("$JS.API.STREAM.MSG.GET.W", {"seq": 10}).get("error")


def changed_cipher(cluster: Cluster):
    """A change of the cipher takes the block of an empty stream for corrupt, even after a clean shutdown."""
    cluster.start(options="key: example, cipher: chacha")
    configure(num_replicas=1)
    cluster.stop(how=signal.SIGTERM)
    cluster.start(options="key: example, cipher: aes")
    if "error" in (response := insist("W.a")):
        return response, cluster.logged("Error recreating stream")


CASES = [
    wrong_last_id,
    compressed_tail,
    skipped_purge,
    empty_block,
    mirror_with_gap,
    scale_up,
    moved_interest,
    excessive_purge,
    changed_cipher,
]


def main() -> None:
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    for case in CASES:
        if case.__name__ in sys.argv[2:] or not sys.argv[2:]:
            with tempfile.TemporaryDirectory() as folder:
                cluster = Cluster(os.path.abspath(sys.argv[1]), Path(folder))
                try:
                    print(f"{case.__name__}: {case(cluster) or 'not reproduced'}", flush=True)
                finally:
                    cluster.stop()


if __name__ == "__main__":
    main()
