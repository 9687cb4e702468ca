package factsink

// MissingHooks says why the build could not hook the service's Raft library. Such a build replaces this file.
const MissingHooks = ""
