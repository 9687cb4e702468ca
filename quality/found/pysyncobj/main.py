"""Shows four bugs of PySyncObj 0.3.17 with the library alone, and with its default settings.

To run it: pip install PySyncObj==0.3.17; python3 main.py
"""

from cluster import Cluster
from pysyncobj.node import Node

LONG = "x" * 1000  # 65 such commands fit into a message of the library.


def committed_commands_are_lost() -> str:
    """Followers delete entries that they have acknowledged, and the leader crashes.

    1. Clients send many commands, and it takes more than 0.1 s until a follower's reply arrives.
    2. Each reply sets the leader back to the first entry that this reply does not acknowledge. So
       the leader sends later entries again, which the followers have acknowledged meanwhile.
    3. At the first of these messages, a follower deletes all entries after those in the message.
       The next messages bring them back.
    4. The leader crashes, and only the first message arrives.

    Raft: a follower deletes entries only if they conflict with new ones (paper, Figure 2).
    """
    cluster = Cluster(3, delay=0.15)
    leader = cluster.wait_for_leader({1, 2, 3})
    followers = {1, 2, 3} - {leader}

    def committed_entries_are_missing() -> bool:
        longest = max(cluster.servers[id]._getRaftLogSize() for id in followers)
        return bool(longest < cluster.servers[leader].raftCommitIndex)

    for _ in range(20):
        for _ in range(50):
            cluster.propose(leader, LONG)
        cluster.run(0.1, until=committed_entries_are_missing)
    cluster.connect(followers)  # The leader crashes.
    new_leader = cluster.wait_for_leader(followers)
    left = len(cluster.servers[new_leader].applied)
    return f"{len(cluster.succeeded)} have succeeded, {left} are left after a crash"


def a_follower_stays_behind() -> str:
    """A follower accepts no entries until the next log compaction, up to five minutes later.

    1. The follower has an entry that conflicts with the leader's log, and lacks more entries than
       fit into a message.
    2. It refuses all messages. It answers the first one that the leader should go back by an entry,
       and the others that the leader should continue after the follower's last entry.
    3. The leader does what the last answer says, and so sends the same messages again.

    Raft: the leader goes back after each refusal until the logs match (paper, §5.3).
    """
    cluster = Cluster(3)
    follower = cluster.wait_for_leader({1, 2, 3})
    others = {1, 2, 3} - {follower}
    cluster.connect(others)
    cluster.propose(follower, "conflicting")
    leader = cluster.wait_for_leader(others)
    for _ in range(200):
        cluster.propose(leader, LONG)
    cluster.run(1)
    # The present leader would begin with the entry that the follower needs, the next one does not.
    cluster.servers[leader].transferLeadership()
    leader = cluster.wait_for_leader(others - {leader})
    cluster.connect({1, 2, 3})
    cluster.run(60)
    after_a_minute = len(cluster.servers[follower].applied)
    cluster.servers[leader].forceLogCompaction()
    cluster.run(1)
    at_last = len(cluster.servers[follower].applied)
    return f"{after_a_minute} of 200 commands after a minute, {at_last} after a log compaction"


def a_command_succeeds_without_being_committed() -> str:
    """A server applies an entry that no other server has, and tells its client that it succeeded.

    1. A leader is cut off with such an entry.
    2. The others elect a new leader, which commits other entries and compacts its log.
    3. The old leader is back, and gets a snapshot. This takes several messages, and the first one
       already raises its commit index, up to the end of its own log.
    4. Before the last message arrives, the old leader applies its own entry.

    Raft: only entries that match the leader's are committed up to its commit index (Figure 2).
    """
    cluster = Cluster(3)
    old_leader = cluster.wait_for_leader({1, 2, 3})
    others = {1, 2, 3} - {old_leader}
    cluster.connect(others)
    cluster.propose(old_leader, "uncommitted")
    leader = cluster.wait_for_leader(others)
    for _ in range(5):
        cluster.propose(leader, "committed")
    cluster.run(1)
    cluster.servers[leader].forceLogCompaction()
    cluster.run(1)
    cluster.connect({1, 2, 3})
    cluster.run(1)
    committed = len(cluster.servers[leader].applied)
    return f"{len(cluster.succeeded)} have succeeded, {committed} are committed"


def an_old_reply_counts_for_new_entries() -> str:
    """A leader commits entries that only two of five servers have.

    1. A leader sends ten entries to one follower, whose replies then take three seconds.
    2. The other three servers elect a leader. The first leader follows it, and drops the entries.
    3. The first leader leads again, and sends five new entries to one of the three.
    4. The replies of the slow follower arrive. As they do not name their term, the leader believes
       that this follower has the new entries, too.

    Raft: a new leader forgets what followers have acknowledged (matchIndex in Figure 2).
    """
    cluster = Cluster(5)
    first = cluster.wait_for_leader({1, 2, 3, 4, 5})
    slow, *others = {1, 2, 3, 4, 5} - {first}
    cluster.connect({first, slow}, set(others))
    for _ in range(10):
        cluster.propose(first, "dropped")
    cluster.run(0.2)
    cluster.delays[slow, first] = 3
    second = cluster.wait_for_leader(set(others))
    cluster.connect({first, slow}, {first, *others})
    cluster.run(0.3)
    cluster.servers[second].transferLeadership(Node(first))
    cluster.wait_for_leader({first})
    third, fourth = set(others) - {second}
    cluster.connect({first, slow}, {first, third}, {second, fourth})
    for _ in range(5):
        cluster.propose(first, "new")
    cluster.run(5, until=lambda: len(cluster.succeeded) == 5)
    cluster.connect({slow, second, fourth})  # The two that have the new entries crash.
    leader = cluster.wait_for_leader({slow, second, fourth})
    left = len(cluster.servers[leader].applied)
    return f"{len(cluster.succeeded)} have succeeded, {left} are left after two crashes"


for bug in (
    committed_commands_are_lost,
    a_follower_stays_behind,
    a_command_succeeds_without_being_committed,
    an_old_reply_counts_for_new_entries,
):
    print(f"{bug.__name__.replace('_', ' ')}: {bug()}")
