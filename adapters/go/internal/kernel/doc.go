// Package kernel connects a service to its simulated Linux.
//
// That Linux is the crate wavetank-linux, on the other side of a pipe. This package forwards each system
// call to it, and does what only the process can: it lets goroutines wait, and holds the memory of maps.
// Nothing reaches a real file or socket.
//
// Only one goroutine runs at a time, and none is preempted in this package, so it needs no locks.
//
// Invariant: the kernel starts before any package is initialised, including this one. Its package
// variables must therefore be constants or zero, and it may only use packages that work at that time.
package kernel
