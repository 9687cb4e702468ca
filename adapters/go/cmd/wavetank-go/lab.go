package main

// The copy of a solution is kept in a folder of the cache whose name follows from its contents. So
// Go builds an unchanged solution only once, and an edit does not replace a program that an
// exploration still uses.

import (
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"wavetank/internal/durable"
	"wavetank/internal/solution"
)

// lab builds a copy of a student's solution, and says how to go on.
func (b *builder) lab(args []string) error {
	flags := flag.NewFlagSet(name+" lab", flag.ContinueOnError)
	output := flags.String("o", "lab-raft", "path of the output executable")
	cached := flags.Bool("cached", false, "leave the executable in the cache and print only its path")
	if err := flags.Parse(args); err != nil || flags.NArg() != 1 {
		return errors.New(usage)
	}
	from := flags.Arg(0)
	folder, buildArgs, err := b.copySolution(from)
	if err != nil {
		return err
	}
	program, err := filepath.Abs(*output)
	if err != nil {
		return err
	}
	if *cached {
		program = filepath.Join(folder, "lab-raft")
	}
	if _, err := os.Stat(program); err != nil {
		fmt.Fprintln(os.Stderr, "building", from)
	}
	if err := b.buildSolution(folder, program, buildArgs); err != nil {
		return err
	}

	if *cached {
		if err := describe(program, from, os.Stderr); err != nil {
			return err
		}
		fmt.Fprintln(os.Stderr)
		fmt.Println(program)
		return nil
	}
	if err := describe(program, from, os.Stdout); err != nil {
		return err
	}
	if !strings.Contains(*output, "/") {
		*output = "./" + *output
	}
	fmt.Printf("\nNow run: wavetank exam %s\n", *output)
	return nil
}

// copySolution returns a folder of the cache with the copy in src/solution, and the arguments that
// build it.
func (b *builder) copySolution(from string) (folder string, buildArgs []string, err error) {
	labs := filepath.Join(b.cache, "labs")
	if err := os.MkdirAll(labs, 0o777); err != nil {
		return "", nil, err
	}
	unfinished, err := os.MkdirTemp(labs, "new")
	if err != nil {
		return "", nil, err
	}
	defer os.RemoveAll(unfinished)
	buildArgs, err = solution.Copy(from, filepath.Join(unfinished, "src", solution.Module), b.module)
	if err != nil {
		return "", nil, err
	}
	sum, err := digest(os.DirFS(unfinished), fmt.Sprint(b.GOROOT, b.GOVERSION, b.GO111MODULE, b.GOFLAGS, buildArgs))
	if err != nil {
		return "", nil, err
	}
	folder = filepath.Join(labs, sum)
	if err := moveMissing(unfinished, folder); err != nil {
		return "", nil, err
	}
	now := time.Now()
	if err := os.Chtimes(folder, now, now); err != nil {
		return "", nil, err
	}
	removeOld(labs, now)
	return folder, buildArgs, nil
}

// digest returns a name that follows from some files and from the settings of their build.
func digest(files fs.FS, settings string) (string, error) {
	hash := sha256.New()
	fmt.Fprintln(hash, settings)
	err := fs.WalkDir(files, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := fs.ReadFile(files, path)
		fmt.Fprintf(hash, "%q %q\n", path, text)
		return err
	})
	return fmt.Sprintf("%x", hash.Sum(nil)[:12]), err
}

// moveMissing moves those files that the folder to lacks. Another build may be doing the same, and
// cleaners of caches remove single files.
func moveMissing(from, to string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		target := filepath.Join(to, path)
		if entry.IsDir() {
			return os.MkdirAll(target, 0o777)
		}
		if _, err := os.Stat(target); err == nil {
			return nil
		}
		return durable.Rename(filepath.Join(from, path), target)
	})
}

// Each build takes some megabytes. The cache keeps the last ones, and all that may still be running.
const (
	keptBuilds = 20
	keptTime   = 48 * time.Hour
)

// removeOld removes old builds. If it cannot, they only take room.
func removeOld(labs string, now time.Time) {
	entries, _ := os.ReadDir(labs)
	var builds []fs.FileInfo
	for _, entry := range entries {
		if build, err := entry.Info(); err == nil {
			builds = append(builds, build)
		}
	}
	slices.SortFunc(builds, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for _, build := range builds[min(keptBuilds, len(builds)):] {
		if now.Sub(build.ModTime()) > keptTime {
			os.RemoveAll(filepath.Join(labs, build.Name()))
		}
	}
}

// buildSolution builds the copy in a folder of the cache.
func (b *builder) buildSolution(folder, program string, args []string) error {
	if b.usesModules() {
		// The solution's own dependencies may have to be added to the copy's go.mod.
		args = append([]string{"-mod=mod"}, args...)
	}
	command, err := b.withOverlay(folder, "build", append([]string{"-o", program}, args...)...)
	if err != nil {
		return err
	}
	command.Dir = filepath.Join(folder, "src", solution.Module)
	command.Stdout = os.Stderr
	// From the same file system, Go moves the program into its place, so that none starts half of it.
	command.Env = append(command.Env, "GOWORK=off", "GOTMPDIR="+folder)
	if err := command.Run(); err != nil {
		return fmt.Errorf("go build: %w", err)
	}
	return nil
}

// describe prints what a program of package lab has recognised in the solution from this folder,
// and what it leaves out.
func describe(program, from string, to io.Writer) error {
	command := exec.Command(program, "-describe")
	// The solution's own log is of interest only if something is wrong.
	var log strings.Builder
	command.Stdout = to
	command.Stderr = &log
	if err := command.Run(); err != nil {
		const shownBytes = 3000
		text := strings.TrimSpace(log.String())
		return fmt.Errorf("the trial run of this solution failed (%w):\n%s", err, text[max(0, len(text)-shownBytes):])
	}
	if later := solution.LaterLabs(from); len(later) > 0 {
		fmt.Fprintf(to, "Only your Raft is tested, not the later labs (%s).\n", strings.Join(later, ", "))
	}
	return nil
}
