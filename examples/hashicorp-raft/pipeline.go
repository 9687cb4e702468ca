package main

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"wavetank"
)

// A pipeline implements [raft.AppendPipeline]. As over a connection, the library gets the
// responses in the order of the requests, and none after one that has failed.
type pipeline struct {
	transport *transport
	to        wavetank.ID
	sent      chan *appendFuture
	answered  chan raft.AppendFuture
	closed    chan struct{}
}

func (t *transport) AppendEntriesPipeline(to raft.ServerID, _ raft.ServerAddress) (raft.AppendPipeline, error) {
	// The limit stands for MaxRPCsInFlight of the TCP transport, for which 1 turns pipelining off.
	maxInFlight := t.node.Limits.InflightMessages
	if !*pipelines || maxInFlight == 1 {
		return nil, raft.ErrPipelineReplicationNotSupported
	}
	t.node.Reached(momentPipeline)
	p := &pipeline{
		transport: t,
		to:        parseID(to),
		sent:      make(chan *appendFuture, maxInFlight),
		answered:  make(chan raft.AppendFuture),
		closed:    make(chan struct{}),
	}
	go p.receive()
	return p, nil
}

func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.answered }

func (p *pipeline) Close() error {
	close(p.closed)
	return nil
}

func (p *pipeline) AppendEntries(request *raft.AppendEntriesRequest,
	response *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if len(p.sent) == cap(p.sent) {
		return nil, errors.New("the pipeline is full")
	}
	future := &appendFuture{
		call:     p.transport.node.Begin(p.to, p.transport.appendMessage(request)),
		start:    time.Now(),
		request:  request,
		response: response,
		done:     make(chan struct{}),
	}
	p.sent <- future
	return future, nil
}

func (p *pipeline) receive() {
	for {
		var future *appendFuture
		select {
		case future = <-p.sent:
		case <-p.closed:
			return
		}
		future.err = p.transport.await(future.call, *callTimeout, future.response)
		close(future.done)
		select {
		case p.answered <- future:
		case <-p.closed:
			return
		}
	}
}

// An appendFuture implements [raft.AppendFuture].
type appendFuture struct {
	call     *wavetank.Call
	start    time.Time
	request  *raft.AppendEntriesRequest
	response *raft.AppendEntriesResponse
	done     chan struct{}
	err      error
}

func (f *appendFuture) Start() time.Time                      { return f.start }
func (f *appendFuture) Request() *raft.AppendEntriesRequest   { return f.request }
func (f *appendFuture) Response() *raft.AppendEntriesResponse { return f.response }

func (f *appendFuture) Error() error {
	<-f.done
	return f.err
}
