"""Raft, as in the paper "In Search of an Understandable Consensus Algorithm".

Each line on standard input tells one server what has happened to it. It answers
with a line on standard output: how it is now, and what it wants done.
"""

import json
import random
import sys


class Server:
    def __init__(self, start):
        self.id = start["id"]
        self.voters = start["voters"]
        self.peers = [voter for voter in self.voters if voter != self.id]
        self.majority = len(self.voters) // 2 + 1
        self.election_ticks = start["election_ticks"]
        self.heartbeat_ticks = start["heartbeat_ticks"]
        self.random = random.Random(start["seed"])

        self.term = start["term"]
        self.vote = start["vote"]
        self.commit = start["commit"]
        # An entry 0, the same on all servers, so that each other has one before it.
        self.log = [{"term": 0, "command": None}] + start["log"]
        self.durable = self.last_index()

        self.role = "follower"
        self.leader = None
        self.wait_for_election()

    def last_index(self):
        return len(self.log) - 1

    def handle(self, event):
        """Do what an event calls for, and return the answer to it."""
        self.answer = {"send": []}
        if "start" in event:
            # Reads go through the log, so no answer is stale, and no request is dropped.
            self.answer["semantics"] = {"confirms_answers": True, "answers_every_request": True}
        elif "ticks" in event:
            self.pass_time(event["ticks"])
        elif "receive" in event:
            self.receive(event["receive"]["from"], event["receive"]["message"])
        elif "propose" in event:
            self.propose(event["propose"])
        elif "durable" in event:
            self.durable = event["durable"]
            self.advance_commit()
        elif "campaign" in event:
            self.campaign()
        elif "transfer" in event:
            self.answer["refuse"] = "not implemented"
        self.answer.update(role=self.role, term=self.term, vote=self.vote, leader=self.leader,
                           commit=self.commit, ticks=self.timer)
        return self.answer

    def send(self, to, type, early=False, **fields):
        message = {"type": type, "term": self.term, **fields}
        self.answer["send"].append({"to": to, "early": early, "message": message})

    def write(self, after, entries):
        """Put entries in the place of all behind the index `after`."""
        self.log[after + 1:] = entries
        self.durable = min(self.durable, after)
        self.answer["log"] = {"after": after, "entries": entries}

    def wait_for_election(self):
        # Random, so that two servers seldom become candidates together.
        self.timer = self.random.randrange(self.election_ticks, 2 * self.election_ticks)

    def pass_time(self, ticks):
        self.timer -= ticks
        if self.timer <= 0 and self.role == "leader":
            self.replicate_to(self.peers)
            self.timer = self.heartbeat_ticks
        elif self.timer <= 0:
            self.campaign()

    def receive(self, sender, message):
        if message["term"] > self.term:
            self.enter_term(message["term"])
        if message["type"] == "RequestVote":
            self.answer_vote_request(sender, message)
        elif message["type"] == "AppendEntries":
            self.answer_append(sender, message)
        elif message["term"] < self.term:
            pass  # An answer from an earlier term says nothing about this one.
        elif message["type"] == "RequestVoteReply" and self.role == "candidate":
            if message["granted"]:
                self.count_vote(sender)
        elif message["type"] == "AppendEntriesReply" and self.role == "leader":
            self.note_progress(sender, message)

    def enter_term(self, term):
        if self.role == "leader":
            self.wait_for_election()  # The timer was set for heartbeats.
        self.role = "follower"
        self.term = term
        self.vote = None
        self.leader = None

    def campaign(self):
        if self.role == "leader":
            self.answer["refuse"] = "leads already"
            return
        self.wait_for_election()
        self.enter_term(self.term + 1)
        self.role = "candidate"
        self.vote = self.id
        for peer in self.peers:
            self.send(peer, "RequestVote", votes_for=self.id,
                      last_index=self.last_index(), last_term=self.log[-1]["term"])
        self.votes = set()
        self.count_vote(self.id)

    def answer_vote_request(self, candidate, request):
        # A majority holds each committed entry. As nobody votes for a log that is
        # behind its own, no leader lacks one.
        up_to_date = ((request["last_term"], request["last_index"])
                      >= (self.log[-1]["term"], self.last_index()))
        if request["term"] == self.term and self.vote in (None, candidate) and up_to_date:
            self.vote = candidate
            self.wait_for_election()
            self.send(candidate, "RequestVoteReply", granted=True, votes_for=candidate)
        else:
            self.send(candidate, "RequestVoteReply", granted=False)

    def count_vote(self, voter):
        self.votes.add(voter)
        if len(self.votes) >= self.majority:
            self.role = "leader"
            self.leader = self.id
            self.timer = self.heartbeat_ticks
            self.match = {peer: 0 for peer in self.peers}  # what is known to be the same
            self.next = {peer: self.last_index() + 1 for peer in self.peers}  # a guess
            self.propose(None)  # Older entries are committed only along with one of this term.

    def propose(self, command):
        if self.role != "leader":
            self.answer["refuse"] = "does not lead"
            return
        self.write(self.last_index(), [{"term": self.term, "command": command}])
        self.replicate_to(self.peers)

    def replicate_to(self, peers):
        for peer in peers:
            previous = self.next[peer] - 1
            # The followers may write the entries while this server does.
            self.send(peer, "AppendEntries", early=True,
                      previous=previous, previous_term=self.log[previous]["term"],
                      entries=self.log[previous + 1:], commit=self.commit)

    def answer_append(self, leader, request):
        if request["term"] < self.term:
            self.send(leader, "AppendEntriesReply", success=False, holds=0)
            return
        self.role = "follower"
        self.leader = leader
        self.wait_for_election()
        previous, entries = request["previous"], request["entries"]
        if previous > self.last_index() or self.log[previous]["term"] != request["previous_term"]:
            # What is committed is the same everywhere: the leader can go on from there.
            self.send(leader, "AppendEntriesReply", success=False, holds=self.commit)
            return
        for index, entry in enumerate(entries, previous + 1):
            # A late request may end before this log does, so only a conflict cuts it off.
            if index > self.last_index() or self.log[index]["term"] != entry["term"]:
                self.write(index - 1, entries[index - previous - 1:])
                break
        same_up_to = previous + len(entries)
        self.commit = max(self.commit, min(request["commit"], same_up_to))
        self.send(leader, "AppendEntriesReply", success=True, holds=same_up_to)

    def note_progress(self, peer, answer):
        # Answers overtake each other, but what a follower has held it still holds.
        self.match[peer] = max(self.match[peer], answer["holds"])
        self.next[peer] = self.match[peer] + 1
        if not answer["success"]:
            self.replicate_to([peer])
        self.advance_commit()

    def advance_commit(self):
        if self.role == "leader":
            held = sorted([self.durable, *self.match.values()], reverse=True)
            held_by_majority = held[self.majority - 1]
            # One of an earlier term could still be overwritten, however many hold it.
            if held_by_majority > self.commit and self.log[held_by_majority]["term"] == self.term:
                self.commit = held_by_majority


servers = {}
for line in sys.stdin:
    event = json.loads(line)
    if "stop" in event:
        del servers[event["server"]]
        continue
    if "start" in event:
        servers[event["server"]] = Server(event["start"])
    print(json.dumps(servers[event["server"]].handle(event)), flush=True)
