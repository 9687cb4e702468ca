//go:build wavetank

package main

// A shutdown takes milliseconds, so the few requests of a run would hardly ever arrive during one.

import (
	"math/rand/v2"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
)

const shutdownRequests = 50

var isStopping atomic.Bool

// queryDuringShutdown sends requests that change nothing. The server need not answer, but must not panic or hang.
func queryDuringShutdown() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	<-signals
	isStopping.Store(true)
	s := &session{Rand: rand.New(rand.NewPCG(rand.Uint64(), 0))}
	for range shutdownRequests {
		system := "$SYS.REQ.SERVER." + running.Load().ID() + "." + pick(s, monitoringEndpoints...)
		ordinary := apiPrefix + pick(s, "INFO", "STREAM.LIST", "STREAM.INFO."+workStream, "CONSUMER.INFO."+workStream+"."+worker)
		_ = operator.Load().PublishRequest(system, nats.NewInbox(), nil)
		_ = client.Load().PublishRequest(ordinary, nats.NewInbox(), nil)
		time.Sleep(pick(s, 0, 100*time.Microsecond, time.Millisecond))
	}
}
