//go:build wavetank

// Notes is a single server with one file for each key. It has settings, a log file and unused code.
// Each argument adds a bug, which shows only with the setting style=risky.
package main

import (
	"context"
	"errors"
	"io/fs"
	"log"
	"os"
	"slices"
	"sync"

	"wavetank/service"
)

var (
	bugs  = os.Args[1:]
	lock  sync.Mutex
	cache = map[string]string{}
)

func has(bug string) bool { return slices.Contains(bugs, bug) && service.Setting("style") == "risky" }

func init() {
	s := service.Service{
		Args: openLog, Get: get, Put: put, Final: recordColour, Check: checkColour,
		Settings:      map[string][]string{"style": {"safe", "risky"}, "colour": {"red", "green", "blue"}},
		LogFiles:      []string{"notes-*.log"},
		ForbiddenLogs: []string{"checksum mismatch"},
		ClusterSizes:  []int{1},
	}
	// A scenario then ends with its last step, and not with a recovery.
	if slices.Contains(bugs, "no-Check") {
		s.Check = nil
	}
	service.Register(s)
}

func openLog(s service.Server) []string {
	file, err := os.Create("notes-" + service.Host(s.ID) + ".log")
	if err != nil {
		log.Fatal(err)
	}
	log.SetOutput(file)
	return nil
}

func main() {
	log.Print("WARN this is always logged")
	if service.Setting("colour") == "blue" {
		log.Print("ERROR blue is rare in process ", os.Getpid())
	}
	if has("complains") {
		log.Print("WARN checksum mismatch in block 7")
	}
	if has("panics") {
		giveUp()
	}
	if has("deadlocks") {
		lock.Lock()
	}
	select {}
}

func giveUp() { panic("no notes") }

func get(_ context.Context, key string) (string, error) {
	lock.Lock()
	defer lock.Unlock()
	if value, ok := cache[key]; ok {
		return value, nil
	}
	value, err := os.ReadFile(key)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return string(value), err
}

// put survives a kill, but not a power loss.
func put(_ context.Context, key, value string) error {
	lock.Lock()
	defer lock.Unlock()
	cache[key] = value
	if has("only-caches") {
		return nil
	}
	return errors.Join(os.WriteFile("new", []byte(value), 0o600), os.Rename("new", key))
}

func recordColour(ctx context.Context) error {
	service.Record(ctx, service.Setting("colour"))
	return nil
}

func checkColour(history []service.Call) error {
	for _, call := range history {
		if colours := service.Values[string](call); len(colours) > 0 && colours[0] != service.Setting("colour") {
			return errors.New("the check has another colour")
		}
	}
	return nil
}
