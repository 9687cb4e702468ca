// Wavetank-go builds a Raft in Go for wavetank. The script of this name in the module's folder
// runs it. See docs/go.md.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
)

// name is what the user has typed: the script, or `wavetank go`.
var name = cmp.Or(os.Getenv("WAVETANK_GO_NAME"), "wavetank-go")

var usage = strings.ReplaceAll(`usage:
  NAME build [arguments of go build]   build an adapter
  NAME lab [-o FILE] FOLDER            build a solution of the Raft lab of MIT 6.5840
  NAME test|vet [arguments]            go test or go vet, with the overlay
  NAME path                            print the folder of the module wavetank
  NAME --download [...]                download a supported Go, if yours is not
`, "NAME", name)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", name, err)
		os.Exit(2)
	}
}

func run(args []string) error {
	if len(args) == 0 {
		return errors.New(usage)
	}
	// The folder decides which go.mod counts. The go command takes -C only as the first flag.
	if len(args) > 1 && flagName(args[1]) == "C" {
		folder, rest, _ := cutFlag(args, "C")
		if err := os.Chdir(folder); err != nil {
			return err
		}
		args = rest
	}
	b, err := newBuilder()
	if err != nil {
		return err
	}
	switch args[0] {
	case "-h", "--help", "help":
		fmt.Print(usage)
		return nil
	case "check":
		// The script asks this, to offer another Go.
		return b.Check()
	case "lab":
		return b.lab(args[1:])
	case "build", "test", "vet":
		return b.adapter(args[0], args[1:])
	}
	return errors.New(usage)
}
