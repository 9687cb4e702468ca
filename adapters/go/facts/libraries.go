package facts

// This file names the groups of the libraries that `wavetank go build` hooks into.

var (
	nameOfGroup func(config, store any) string
	// unnamedMembers counts the members that the libraries have started in this process.
	unnamedMembers int
)

// NameGroups lets a process run several groups on etcd's or HashiCorp's library, or restart one. Call it from
// an init function.
//
// The function is called whenever the library starts a member. It gets the library's *raft.Config, and the
// raft.Storage or raft.LogStore. It returns the group's name, or "" to leave that member unchecked.
func NameGroups(name func(config, store any) string) { nameOfGroup = name }

// OfLibrary is called by the hooks. It returns the group of a new member, and whether to report its facts.
func OfLibrary(config, store any) (Group, bool) {
	if !Enabled {
		return "", false
	}
	if nameOfGroup != nil {
		name := nameOfGroup(config, store)
		return Group(name), name != ""
	}
	unnamedMembers++
	if unnamedMembers > 1 {
		Group("").begin("unnamed_groups").send()
	}
	return "", unnamedMembers == 1
}
