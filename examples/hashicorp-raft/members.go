package main

import (
	"errors"
	"slices"
	"strconv"

	"github.com/hashicorp/raft"

	"wavetank"
)

// The library's ids and addresses are wavetank's numbers.

func serverID(id wavetank.ID) raft.ServerID {
	return raft.ServerID(strconv.FormatUint(uint64(id), 10))
}

func serverAddress(id wavetank.ID) raft.ServerAddress {
	return raft.ServerAddress(serverID(id))
}

// parseID returns zero for the empty name.
func parseID[Name ~string](name Name) wavetank.ID {
	if name == "" {
		return 0
	}
	id, err := strconv.ParseUint(string(name), 10, 64)
	if err != nil {
		panic(err)
	}
	return wavetank.ID(id)
}

func member(id wavetank.ID, suffrage raft.ServerSuffrage) raft.Server {
	return raft.Server{Suffrage: suffrage, ID: serverID(id), Address: serverAddress(id)}
}

// Change implements [wavetank.Changer].
func (n *node) Change(change wavetank.Change) error {
	if len(change.Steps) != 1 || change.Transition != 0 {
		return errors.New("joint consensus is not supported")
	}
	step := change.Steps[0]
	id := serverID(step.Server)
	address := serverAddress(step.Server)
	var prevIndex uint64
	if n.options.passesPrevIndex {
		prevIndex = lastChange(n.Log())
	}
	request := func(method string, future raft.IndexFuture) error {
		err := n.await(method, future, changeErrors)
		if err == nil {
			n.checkChanged(prevIndex, future)
		}
		return err
	}
	switch {
	case step.Kind == wavetank.AddVoter:
		return request("AddVoter", n.raft.AddVoter(id, address, prevIndex, n.ElectionTimeout))
	case step.Kind == wavetank.Remove:
		return request("RemoveServer", n.raft.RemoveServer(id, prevIndex, n.ElectionTimeout))
	case slices.Contains(n.membersAfter(n.Log()), member(step.Server, raft.Voter)):
		return request("DemoteVoter", n.raft.DemoteVoter(id, prevIndex, n.ElectionTimeout))
	default:
		return request("AddNonvoter", n.raft.AddNonvoter(id, address, prevIndex, n.ElectionTimeout))
	}
}

// lastChange returns the index of the last configuration in the first entries of the log.
func lastChange(entries []wavetank.Entry) uint64 {
	index := len(entries)
	// The founding entry has no Change.
	for 1 < index && entries[index-1].Change == nil {
		index--
	}
	return uint64(index)
}

// membersAfter returns the members that are in force after the first entries of the log.
func (n *node) membersAfter(entries []wavetank.Entry) []raft.Server {
	var servers []raft.Server
	for _, id := range n.Voters {
		servers = append(servers, member(id, raft.Voter))
	}
	for _, id := range n.Learners {
		servers = append(servers, member(id, raft.Nonvoter))
	}
	for _, entry := range entries {
		if entry.Change == nil {
			continue
		}
		step := entry.Change.Steps[0]
		servers = slices.DeleteFunc(servers, func(s raft.Server) bool { return s.ID == serverID(step.Server) })
		switch step.Kind {
		case wavetank.AddVoter:
			servers = append(servers, member(step.Server, raft.Voter))
		case wavetank.AddLearner:
			servers = append(servers, member(step.Server, raft.Nonvoter))
		}
	}
	return servers
}

// difference turns an entry of the library, which lists all members, into wavetank's step.
func difference(before, after []raft.Server) wavetank.Step {
	for _, s := range after {
		if !slices.Contains(before, s) {
			return adding(s)
		}
	}
	for _, s := range before {
		if !slices.Contains(after, s) {
			return wavetank.Step{Kind: wavetank.Remove, Server: parseID(s.ID)}
		}
	}
	// The library also writes an entry if nothing changes.
	return adding(after[0])
}

func adding(s raft.Server) wavetank.Step {
	if s.Suffrage == raft.Voter {
		return wavetank.Step{Kind: wavetank.AddVoter, Server: parseID(s.ID)}
	}
	return wavetank.Step{Kind: wavetank.AddLearner, Server: parseID(s.ID)}
}
