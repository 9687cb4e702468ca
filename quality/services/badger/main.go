//go:build wavetank

// Badger is a service with one server, which keeps its log in Badger. That writes through memory maps.
// With the argument no-sync, a power loss can take acknowledged writes away.
package main

import (
	"context"
	"encoding/binary"
	"log"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/dgraph-io/badger/v4"

	"wavetank/service"
)

var syncs = !slices.Contains(os.Args, "no-sync")

func init() {
	service.Register(service.Service{
		Args:         func(service.Server) []string { return nil },
		Get:          get,
		Put:          put,
		ClusterSizes: []int{1},
	})
}

var (
	loaded = make(chan struct{})
	lock   sync.Mutex
	db     *badger.DB
	length uint64
	values = map[string]string{}
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func apply(entry []byte) error {
	key, value, _ := strings.Cut(string(entry), "=")
	values[key] = value
	length++
	return nil
}

func get(_ context.Context, key string) (string, error) {
	<-loaded
	lock.Lock()
	defer lock.Unlock()
	return values[key], nil
}

func put(_ context.Context, key, value string) error {
	<-loaded
	lock.Lock()
	defer lock.Unlock()
	entry := []byte(key + "=" + value)
	must(db.Update(func(txn *badger.Txn) error { return txn.Set(binary.BigEndian.AppendUint64(nil, length), entry) }))
	return apply(entry)
}

func replay(txn *badger.Txn) error {
	entries := txn.NewIterator(badger.DefaultIteratorOptions)
	defer entries.Close()
	for entries.Rewind(); entries.Valid(); entries.Next() {
		must(entries.Item().Value(apply))
	}
	return nil
}

// removeEmptyFiles cleans up after a crash between the creation of a file and its first resize, or between
// its last resize and its removal. Badger refuses to start with such a file.
func removeEmptyFiles() {
	entries, _ := os.ReadDir("log")
	for _, entry := range entries {
		if status, err := entry.Info(); err == nil && status.Size() == 0 {
			must(os.Remove("log/" + entry.Name()))
		}
	}
}

func main() {
	removeEmptyFiles()
	var err error
	db, err = badger.Open(badger.DefaultOptions("log").WithSyncWrites(syncs))
	must(err)
	must(db.View(replay))
	close(loaded)
	select {}
}
