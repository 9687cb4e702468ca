//go:build wavetank

// Failing is a server without data. Its argument selects how it fails.
package main

import (
	"context"
	"fmt"
	"os"

	"wavetank/service"
)

var (
	bug = os.Args[len(os.Args)-1]
	sum int
)

func init() {
	service.Register(service.Service{
		Args:          func(service.Server) []string { return nil },
		Operations:    map[string]service.Operation{"audit": audit},
		ExpectedExits: []string{"giving up"},
		ForbiddenLogs: []string{"checksum mismatch"},
	})
}

func main() {
	switch bug {
	case "complains-in-parts":
		fmt.Print("\x1b[31mchecksum\x1b[0m ")
		fmt.Print("mismatch")
	case "complains-with-println":
		println("checksum", "mismatch")
	case "complains-and-exits":
		fmt.Println("giving up")
		println("checksum", "mismatch")
		os.Exit(0)
	case "loops":
		loop()
	case "computes":
		add(150_000_000)
	}
	select {}
}

func add(count int) {
	for i := range count {
		sum += i
	}
}

func loop() {
	for {
		add(1000)
		for i := range 1000 {
			sum -= i
		}
	}
}

func audit(ctx context.Context, _ uint64) error {
	switch bug {
	case "fails":
		service.Fail(ctx, "a note is torn", "at byte %d", 7)
	case "disagrees":
		service.Agree(ctx, "notes", 7, "\xfe")
		service.Agree(ctx, "notes", 7, "\xff")
	case "prints-alike":
		service.Agree(ctx, "notes", 7, []any{new(int), 1})
		service.Agree(ctx, "notes", 7, []any{new(int), 1})
		service.Agree(ctx, "words", 7, []string{"a b"})
		service.Agree(ctx, "words", "7", []string{"a", "b"})
	case "states-a-function":
		service.Agree(ctx, "notes", 7, loop)
	case "recovers":
		defer func() { _ = recover() }()
		service.Fail(context.Background(), "a note is torn", "")
	}
	return nil
}
