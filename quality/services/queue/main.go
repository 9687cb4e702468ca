//go:build wavetank

// Queue is a service without keys. Only n1 has the queue, and the others refuse all requests. Its arguments are
// words that each add a bug or a declaration. wavetank/tests/servers has the expected results.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"log"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/antithesishq/antithesis-sdk-go/assert"
)

// words are copied before Args replaces the command line.
var words = slices.Clone(os.Args[1:])

func has(word string) bool { return slices.Contains(words, word) }

var (
	lock sync.Mutex
	// items is nil until the queue is created.
	items  []uint64
	loaded = make(chan struct{})
)

func must(err error) {
	assert.Always(err == nil, "the disk works", nil)
	if err != nil {
		log.Fatal(err)
	}
}

func replace(name string, content []byte) {
	file, err := os.Create("new")
	must(err)
	_, err = file.Write(content)
	if !has("ignores-errors") {
		must(err)
	}
	must(errors.Join(file.Sync(), file.Close(), os.Rename("new", name)))
	folder, err := os.Open(".")
	must(err)
	must(errors.Join(folder.Sync(), folder.Close()))
}

// save needs the lock.
func save() {
	assert.Sometimes(len(items) > 0, "the queue has items", nil)
	assert.Sometimes(len(items) > 1000, "the queue is long", nil)
	if has("asserts") {
		assert.Always(len(items) < 2, "the queue is short", map[string]any{"length": len(items)})
	}
	content, err := json.Marshal(items)
	must(err)
	replace("queue", content)
}

func checkFormat() {
	format := []byte("format 1")
	if has("new-format") {
		format = []byte("format 2")
	}
	stored, err := os.ReadFile("format")
	if errors.Is(err, fs.ErrNotExist) {
		log.Print("the disk is empty")
		replace("format", format)
	} else if !bytes.Equal(stored, format) {
		log.Panicf("unknown format %q", stored)
	}
}

func main() {
	checkFormat()
	if content, _ := os.ReadFile("queue"); len(content) > 0 {
		must(json.Unmarshal(content, &items))
	}
	close(loaded)

	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	<-signals
	lock.Lock()
	switch {
	case has("lingers"):
		select {}
	case has("panics-at-shutdown"):
		panic("closed twice")
	case has("clears-at-shutdown"):
		replace("queue", []byte("[]"))
	case has("kills-itself"):
		signal.Stop(signals)
		must(syscall.Kill(os.Getpid(), syscall.SIGTERM))
	}
	time.Sleep(100 * time.Millisecond)
	os.Exit(7)
}
