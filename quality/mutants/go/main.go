// Mutants measures how many mechanical mutants of a Go library wavetank kills. See ../README.md.
//
// plan.go says what to mutate, and build.go compiles all mutants into one executable.
// control.go runs the original code, and measure.go compares each mutant with that. report.go prints
// the results.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"mutants/schemata"
)

type options struct {
	planFile   string
	library    string
	wavetank   string
	folder     string
	seed       uint64
	sampleSize int
	only       []int
	seeds      int
}

func main() {
	options, err := parseOptions(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, options, os.Stdout, os.Stderr); err != nil {
		if ctx.Err() != nil {
			err = errors.New("interrupted. Run the same command to resume")
		}
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func parseOptions(arguments []string) (options, error) {
	var o options
	flags := flag.NewFlagSet("mutants [OPTIONS] PLAN", flag.ExitOnError)
	flags.StringVar(&o.wavetank, "wavetank", "wavetank", "the `path` of wavetank")
	flags.StringVar(&o.library, "library", "", "mutate this `module`, as PATH@VERSION or ./FOLDER (default: the plan's)")
	flags.StringVar(&o.folder, "out", "", "the `folder` for builds and results (default: in the user's cache)")
	flags.Uint64Var(&o.seed, "seed", 1, "the seed of the sample")
	flags.IntVar(&o.sampleSize, "sample", 40, "the number of mutants")
	flags.IntVar(&o.seeds, "seeds", 40, "the number of random runs for each mutant")
	flags.Func("only", "measure these `mutants` instead of a sample, as in 17,23", func(list string) error {
		for number := range strings.SplitSeq(list, ",") {
			id, err := strconv.Atoi(number)
			if err != nil {
				return fmt.Errorf("%q is not a number", number)
			}
			o.only = append(o.only, id)
		}
		return nil
	})
	if err := flags.Parse(arguments); err != nil {
		return o, err
	}
	if flags.NArg() != 1 {
		return o, errors.New("name one plan after the options, such as etcd-raft.json. -help lists the options")
	}
	if o.sampleSize < 1 || o.seeds < 1 {
		return o, errors.New("-sample and -seeds must be at least 1")
	}
	o.planFile = flags.Arg(0)
	if o.folder == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return o, fmt.Errorf("%w. Pass -out", err)
		}
		name := strings.TrimSuffix(filepath.Base(o.planFile), ".json")
		o.folder = filepath.Join(cache, "wavetank-mutants", name)
	}
	return o, nil
}

func run(ctx context.Context, o options, output, progress io.Writer) error {
	plan, err := readPlan(o.planFile)
	if err != nil {
		return err
	}
	if o.library != "" {
		plan.Library = o.library
	}
	fmt.Fprintln(progress, "building in", o.folder)
	built, err := newBuild(ctx, plan, o.wavetank, o.folder)
	if err != nil {
		return err
	}
	defer built.unlock()
	mutants, err := o.choose(built.Copy)
	if err != nil {
		return err
	}
	store, err := openStore(built, o.seeds)
	if err != nil {
		return err
	}
	fmt.Fprintf(progress, "%d of %d mutants, with results in %s\n", len(mutants), len(built.Mutants), store)

	control, err := loadOrCompute(store, "control", func() (control, error) {
		return runControl(ctx, built, o.seeds, progress)
	})
	if err != nil {
		return err
	}
	var results []result
	for _, mutant := range mutants {
		result, err := loadOrCompute(store, strconv.Itoa(mutant.ID), func() (result, error) {
			return control.measure(ctx, built, mutant)
		})
		if err != nil {
			return err
		}
		results = append(results, result)
		fmt.Fprintf(progress, "%d/%d %s\n", len(results), len(mutants), progressLine(result))
	}
	_, err = io.WriteString(output, report(o.method(built), plan.LibraryTests, results))
	return err
}

// choose returns the mutants to measure.
func (o options) choose(library schemata.Copy) ([]schemata.Mutant, error) {
	if len(library.Mutants) == 0 {
		return nil, errors.New("the plan's files have no mutants")
	}
	if o.only == nil {
		return library.Sample(o.seed, o.sampleSize), nil
	}
	var mutants []schemata.Mutant
	for _, id := range o.only {
		if id < 1 || len(library.Mutants) < id {
			return nil, fmt.Errorf("there is no mutant %d: the last one is %d", id, len(library.Mutants))
		}
		mutants = append(mutants, library.Mutants[id-1])
	}
	return mutants, nil
}

// method describes the measurement, so that a reader of the report can repeat it.
func (o options) method(built *build) string {
	selection := fmt.Sprint("sampled with seed ", o.seed)
	if o.only != nil {
		selection = "chosen by number"
	}
	return fmt.Sprintf("Mutants of %s, %s from %d. wavetank ran its questions, %d seeds and the cost profile.",
		built.library, selection, len(built.Mutants), o.seeds)
}
