//go:build wavetank && linux && amd64

package kernel

// The map of a file is a copy in anonymous memory, which the simulator keeps up to date. The pages of a
// shared map are write-protected, so that the first store to each one is noticed, as Linux does it.
// A store to a read-only map must fault, so the simulator writes to such a map through a second address.

import (
	"runtime"
	"slices"
	"syscall"
	"unsafe"
)

const (
	pageBytes    = 4096
	readAndWrite = syscall.PROT_READ | syscall.PROT_WRITE
	// Shared memory does not count against the memory limit, and even reading a hole in it takes a page.
	maxAliasBytes = 64 << 20
)

// A view is the memory of one map. Only its writable pages count against the memory limit.
type view struct {
	address, length uintptr
	// The process may store to a view that is watched or private.
	isWatched, isPrivate bool
	// The file has no pages past this length.
	accessible uintptr
	// alias is a writable map of the first pages of a read-only view. It saves two calls of mprotect
	// for each write to the file.
	alias, aliasLength uintptr
	// The view still shares this many bytes with its alias.
	aliased uintptr
}

func wholePages(length uintptr) uintptr { return (length + pageBytes - 1) &^ (pageBytes - 1) }

// bytesAt returns memory that is not Go's, so that its address may be kept as a number.
func bytesAt(address uintptr, length int) []byte {
	return unsafe.Slice(*(**byte)(unsafe.Pointer(&address)), length)
}

// reserve maps inaccessible zeros, anywhere or with MAP_FIXED.
func reserve(address, length, flags uintptr) int {
	flags |= syscall.MAP_ANONYMOUS | syscall.MAP_PRIVATE | syscall.MAP_NORESERVE
	return callLinux(syscall.SYS_MMAP, [6]uintptr{address, length, syscall.PROT_NONE, flags, ^uintptr(0)})
}

// addAlias replaces the first pages of an empty view with shared memory.
func (v *view) addAlias() {
	const (
		sharedZeros = syscall.MAP_ANONYMOUS | syscall.MAP_SHARED | syscall.MAP_NORESERVE
		mayMove     = 1 // MREMAP_MAYMOVE
		fixed       = 2 // MREMAP_FIXED
	)
	length := min(v.length, maxAliasBytes)
	alias := callLinux(syscall.SYS_MMAP, [6]uintptr{0, length, readAndWrite, sharedZeros, ^uintptr(0)})
	// With an old length of 0, mremap maps the same pages again.
	if alias < 0 || callLinux(syscall.SYS_MREMAP, [6]uintptr{uintptr(alias), 0, length, mayMove | fixed, v.address}) < 0 {
		runtime.WavetankOutOfMemory()
	}
	runtime.WavetankProtect(v.address, length, syscall.PROT_NONE)
	v.alias = uintptr(alias)
	v.aliasLength = length
	v.aliased = length
}

func (v *view) resize(accessible uintptr) {
	switch {
	case accessible < v.accessible:
		if reserve(v.address+accessible, v.accessible-accessible, syscall.MAP_FIXED) < 0 {
			runtime.WavetankOutOfMemory()
		}
		v.aliased = min(v.aliased, accessible)
	case v.isPrivate:
		runtime.WavetankProtect(v.address, accessible, readAndWrite)
	default:
		runtime.WavetankProtect(v.address+v.accessible, accessible-v.accessible, syscall.PROT_READ)
	}
	v.accessible = accessible
}

func (v *view) fill(address uintptr, data []byte) {
	start, end := address&^(pageBytes-1), address+uintptr(len(data))
	if end <= v.address+v.aliased {
		copy(bytesAt(v.alias+(address-v.address), len(data)), data)
		return
	}
	if !v.isPrivate {
		runtime.WavetankProtect(start, end-start, readAndWrite)
		defer runtime.WavetankProtect(start, end-start, syscall.PROT_READ)
	}
	copy(bytesAt(address, len(data)), data)
}

// viewAt returns nil if no file is mapped at this address.
func (k *Kernel) viewAt(address uintptr) *view {
	for _, v := range k.views {
		if v.address <= address && address < v.address+v.length {
			return v
		}
	}
	return nil
}

// noteStore runs in the handler of SIGSEGV, and must not allocate. It reports whether it has removed
// the cause of the fault.
func (k *Kernel) noteStore(address uintptr) bool {
	v := k.viewAt(address)
	if v == nil || !v.isWatched || address >= v.address+v.accessible {
		return false
	}
	if k.storedCount == len(k.stored) {
		runtime.WavetankOutOfMemory()
	}
	page := address &^ (pageBytes - 1)
	runtime.WavetankProtect(page, pageBytes, readAndWrite)
	k.stored[k.storedCount] = page
	k.storedCount++
	return true
}

// sendStores hands over the pages that have changed.
func (k *Kernel) sendStores() {
	for _, page := range k.stored[:k.storedCount] {
		k.pipe.Tell(storedPage, uint64(page), 0, bytesAt(page, pageBytes))
		runtime.WavetankProtect(page, pageBytes, syscall.PROT_READ)
	}
	k.storedCount = 0
}

// serveMemory leaves anonymous memory to the real Linux.
func (k *Kernel) serveMemory(c *call) int {
	v := k.viewAt(c.Args[0])
	switch {
	case c.Number == syscall.SYS_MMAP && c.int(3)&syscall.MAP_ANONYMOUS == 0:
		return k.mapFile(c)
	case v == nil:
		return callLinux(c.Number, c.Args)
	case c.Number == syscall.SYS_MMAP:
		k.unsupported("mmap on top of a file's map")
	case c.Number == syscall.SYS_MREMAP:
		result := k.addView(c, 4, &view{length: wholePages(c.Args[2]), isWatched: v.isWatched})
		if result >= 0 {
			k.removeViews(v.address, v.length)
		}
		return result
	}
	result := k.forward(c)
	if c.Number == syscall.SYS_MUNMAP && result == 0 {
		k.removeViews(c.Args[0], c.Args[1])
	}
	return result
}

func (k *Kernel) mapFile(c *call) int {
	if c.int(3)&syscall.MAP_FIXED != 0 {
		k.unsupported("a map of a file at a fixed address")
	}
	isWritable, isShared := c.int(2)&syscall.PROT_WRITE != 0, c.int(3)&syscall.MAP_SHARED != 0
	v := &view{length: wholePages(c.Args[1]), isWatched: isWritable && isShared, isPrivate: isWritable && !isShared}
	if v.isWatched && k.stored == nil {
		const maxStoredBytes = 1 << 30
		k.stored = make([]uintptr, maxStoredBytes/pageBytes)
	}
	return k.addView(c, 0, v)
}

// addView reserves the memory of a view, and forwards a call with its address in argument i.
func (k *Kernel) addView(c *call, i int, v *view) int {
	address := reserve(0, v.length, 0)
	if address < 0 {
		return address
	}
	v.address = uintptr(address)
	if !v.isWatched && !v.isPrivate {
		v.addAlias()
	}
	k.views = append(k.views, v)
	c.Args[i] = v.address
	result := k.forward(c)
	if result < 0 {
		k.removeViews(v.address, v.length)
	}
	return result
}

func (k *Kernel) removeViews(address, length uintptr) {
	isRemoved := func(v *view) bool { return address <= v.address && v.address < address+length }
	for _, v := range k.views {
		if isRemoved(v) && v.alias != 0 {
			callLinux(syscall.SYS_MUNMAP, [6]uintptr{v.alias, v.aliasLength})
		}
	}
	k.views = slices.DeleteFunc(k.views, isRemoved)
	callLinux(syscall.SYS_MUNMAP, [6]uintptr{address, length})
}
