//go:build ignore

// Shows with a real etcd 3.7 that a new watcher can get a progress notification before older events.
// The notification was requested for the other watchers of its stream. The server then lets the
// response that creates the new watcher overtake it, and the client passes it to all watchers.
//
// Start a new etcd with its default addresses, and run:
//
//	go run -C examples/etcd-server "$PWD/quality/found/etcd-server/early_progress.go"
package main

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const attempts = 300

// With several requests, it is more likely that a notification is still queued.
const requests = 20

func main() {
	client, err := clientv3.NewFromURL("127.0.0.1:2379")
	must(err)
	early := 0
	for range attempts {
		if isProgressEarly(client) {
			early++
		}
	}
	fmt.Printf("%d of %d watchers were told of a revision before they got its event\n", early, attempts)
}

func isProgressEarly(client *clientv3.Client) bool {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	stream := clientv3.NewWatcher(client)
	defer stream.Close()
	stream.Watch(ctx, "other")
	written, err := client.Put(ctx, "key", "value")
	must(err)
	for range requests {
		must(stream.RequestProgress(ctx))
	}
	first := <-stream.Watch(ctx, "key", clientv3.WithRev(written.Header.Revision))
	return first.IsProgressNotify() && first.Header.Revision >= written.Header.Revision
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
