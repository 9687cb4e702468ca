// Wavetank-go builds a Go Raft implementation for testing with wavetank. It is run by the script of
// the same name in the module's root folder. See docs/go.md.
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
  NAME build [arguments of go build]   build an adapter or a service
  NAME build -raft-facts=false [...]   do not check Raft's rules in a service on etcd's or HashiCorp's library
  NAME build -raft-facts [...]         fail if those rules cannot be checked
  NAME lab [-o FILE] FOLDER            build a solution to the MIT 6.5840 Raft lab
  NAME test|vet [arguments]            run go test or go vet with wavetank's overlay
  NAME path                            print the path of the wavetank module
  NAME --download [...]                download a supported Go version if needed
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
