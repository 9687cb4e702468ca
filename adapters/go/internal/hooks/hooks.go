// Package hooks makes etcd's and HashiCorp's Raft libraries report their facts.
//
// It adds one file to the library's package, and inserts calls into existing lines, so that no line number
// changes. It only returns the new texts, and writes nothing.
//
// The hooks work with vendor folders, go.work, replace, -modfile and the user's -overlay, unless that replaces
// a hooked file. With -cover, the library must come from the module cache.
package hooks

import (
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

//go:embed etcd.go.txt
var etcdFile string

//go:embed hashicorp.go.txt
var hashicorpFile string

// addedFile is the name of the added file in the library's folder.
const addedFile = "wavetank_facts.go"

// A Library is a Raft library that can be hooked.
type Library struct {
	// Versions names the versions whose source the hooks were compared with. Any other is accepted if they fit.
	Versions string
	edits    []edit
	// file returns the added file, given the import path and the text of raft.go.
	file func(importPath, source string) string
}

// An edit replaces every match of a regular expression in a file.
type edit struct {
	file, pattern, replacement string
	// isOptional is true if some supported versions lack this place.
	isOptional bool
	// unless is a text in the file of the versions that do not need this edit.
	unless string
}

// atStart inserts a statement at the start of a method.
func atStart(file, method, statement string) edit {
	return edit{file: file, pattern: `(?m)^func \(\w+ \*(?:raft|raftLog|Raft)\) ` + method + `.*\{$`, replacement: "$0 " + statement + ";"}
}

// ownMessages is in the versions of etcd's library in which a member sends its own promises to itself.
const ownMessages = "msgsAfterAppend"

var etcd = &Library{
	Versions: "3.5 to 3.7",
	edits: []edit{
		{file: "log.go", pattern: `(?m)^type raftLog struct \{$`, replacement: "$0 facts *factReporter; members factMembers;"},
		{file: "raft.go", pattern: `(?m)^(func newRaft\(.*\)) \*raft \{$`,
			replacement: "$1 (started *raft) { defer func() { startFacts(started, c) }();"},
		atStart("raft.go", `Step\(`, "r.raftLog.facts.receiving(m); defer r.raftLog.facts.reportState()"),
		atStart("raft.go", `send\(`, "r.raftLog.facts.sending(m)"),
		{file: "raft.go", pattern: `(?m)^\tcs := r\.(?:prs|trk)\.ConfState\(\)$`, replacement: "$0; r.raftLog.noteMembers(cs)"},
		// This only checks that the leader counts its entries as the next hook assumes.
		{file: "raft.go", pattern: `(?m)^\tr\.prs\.Progress\[r\.id\]\.MaybeUpdate\(li\)$`, replacement: "$0", unless: ownMessages},
		{file: "raft.go", pattern: `(?m)^func \(r \*raft\) advance\(rd Ready\) \{$`,
			replacement: "$0 r.raftLog.facts.advancing(rd.Entries);", unless: ownMessages},
		atStart("log.go", `append\(`, "l.facts.appending(ents)"),
		atStart("log.go", `restore\(`, "l.facts.restoring(s)"),
		atStart("log.go", `appliedTo\(`, "l.facts.applied(i)"),
	},
	file: func(importPath, source string) string {
		text := strings.Replace(etcdFile, "go.etcd.io/raft/v3", importPath, 1)
		// Before 3.7, messages and entries are values without getters.
		if !strings.Contains(source, "m.GetType()") {
			text = regexp.MustCompile(`\.Get(\w+)\(\)`).ReplaceAllString(strings.ReplaceAll(text, "*pb.", "pb."), ".$1")
		}
		return text + fmt.Sprintf("\nconst sendsOwnVote = %t\n", strings.Contains(source, ownMessages))
	},
}

var hashicorp = &Library{
	Versions: "1.3 to 1.8",
	edits: []edit{
		{file: "api.go", pattern: `(?m)^type Raft struct \{$`, replacement: "$0 facts *factReporter;"},
		{file: "api.go", pattern: `trans\.SetHeartbeatHandler\(r\.`, replacement: "r.facts = startFacts(r, conf); $0"},
		{file: "raft.go", pattern: `r\.setCurrentTerm\(1\)`, replacement: "r.facts.bootstrapped(); $0"},
		{file: "raft.go", pattern: `(r\.stable\.SetUint64\(keyCurrentTerm), (\w+)\)`,
			replacement: "r.facts.termStored($2, $1, r.facts.entering($2)))"},
		{file: "raft.go", pattern: `(r\.stable\.SetUint64\(keyLastVoteTerm), (\w+)\)`,
			replacement: "$1, r.facts.storingVoteTerm($2, candidate))"},
		{file: "raft.go", pattern: `(r\.stable\.Set\(keyLastVoteCand), (\w+)\)`,
			replacement: "r.facts.voteStored(term, $2, $1, r.facts.voting(term, $2)))"},
		{file: "raft.go", pattern: `(r\.logs\.StoreLogs)\((\w+)\)`, replacement: "r.facts.stored($2, $1(r.facts.storing($2)))"},
		{file: "raft.go", pattern: `(r\.logs\.DeleteRange)\(([\w.]+),`, replacement: "$1(r.facts.removing($2),"},
		{file: "raft.go", pattern: snapshotCall, replacement: reportedSnapshot},
		{file: "snapshot.go", pattern: snapshotCall, replacement: reportedSnapshot},
		{file: "snapshot.go", pattern: `(?m)^func \(r \*Raft\) removeOldLogs\(.*\{$`, replacement: "$0 r.facts.emptying();", isOptional: true},
		atStart("raft.go", `setState\(`, "r.facts.becoming(state)"),
		atStart("raft.go", `processLogs\(`, "r.facts.applying(index, &r.configurations)"),
		{file: "raft.go", pattern: `sink, err := r\.snapshots\.Create\(version, req\.`, replacement: "r.facts.receiving(req); $0"},
		{file: "raft.go", pattern: `r\.setLatestConfiguration\(reqConfiguration,`, replacement: "r.facts.installed(req, reqConfiguration); $0"},
		{file: "raft.go", pattern: `rpc\.Respond\(resp, rpcErr\)`, replacement: "r.facts.responding(rpc.Command, resp); $0"},
	},
	file: func(_, _ string) string { return hashicorpFile },
}

const snapshotCall, reportedSnapshot = `(r\.setLastSnapshot)\((.*)\)`, "$1(r.facts.snapshot($2))"

// Libraries has each library under all import paths that it has had.
var Libraries = map[string]*Library{
	"go.etcd.io/raft/v3":          etcd,
	"go.etcd.io/etcd/raft/v3":     etcd,
	"go.etcd.io/etcd/raft":        etcd,
	"github.com/coreos/etcd/raft": etcd,
	"github.com/hashicorp/raft":   hashicorp,
}

// Files returns the changed files of the library in this folder, and the added one, by their names. It fails if
// the source lacks a place for a hook.
func (l *Library) Files(importPath, folder string) (map[string]string, error) {
	texts := map[string]string{}
	for _, e := range l.edits {
		if _, ok := texts[e.file]; !ok {
			data, err := os.ReadFile(filepath.Join(folder, e.file))
			if err != nil {
				return nil, err
			}
			texts[e.file] = strings.ReplaceAll(string(data), "\r\n", "\n")
		}
		if e.unless != "" && strings.Contains(texts[e.file], e.unless) {
			continue
		}
		pattern := regexp.MustCompile(e.pattern)
		if !e.isOptional && !pattern.MatchString(texts[e.file]) {
			return nil, fmt.Errorf("its %s differs from the supported versions, %s", e.file, l.Versions)
		}
		texts[e.file] = pattern.ReplaceAllString(texts[e.file], e.replacement)
	}
	texts[addedFile] = l.file(importPath, texts["raft.go"])
	return texts, nil
}
