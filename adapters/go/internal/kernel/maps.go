//go:build wavetank && linux && amd64

package kernel

// The map of a file is a copy in anonymous memory, which the simulator keeps up to date. The pages of a
// shared map are write-protected, so that the first store to each one is noticed, as Linux does it.

import (
	"runtime"
	"slices"
	"syscall"
	"unsafe"
)

const (
	pageBytes    = 4096
	readAndWrite = syscall.PROT_READ | syscall.PROT_WRITE
)

// A view is the memory of one map. Only its writable pages count against the memory limit.
type view struct {
	address, length uintptr
	// The process may store to a view that is watched or private.
	isWatched, isPrivate bool
	// The file has no pages past this length.
	accessible uintptr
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

func (v *view) resize(accessible uintptr) {
	switch {
	case accessible < v.accessible:
		if reserve(v.address+accessible, v.accessible-accessible, syscall.MAP_FIXED) < 0 {
			runtime.WavetankOutOfMemory()
		}
	case v.isPrivate:
		runtime.WavetankProtect(v.address, accessible, readAndWrite)
	default:
		runtime.WavetankProtect(v.address+v.accessible, accessible-v.accessible, syscall.PROT_READ)
	}
	v.accessible = accessible
}

func (v *view) fill(address uintptr, data []byte) {
	start, end := address&^(pageBytes-1), address+uintptr(len(data))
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
	k.views = append(k.views, v)
	c.Args[i] = v.address
	result := k.forward(c)
	if result < 0 {
		k.removeViews(v.address, v.length)
	}
	return result
}

func (k *Kernel) removeViews(address, length uintptr) {
	k.views = slices.DeleteFunc(k.views, func(v *view) bool { return address <= v.address && v.address < address+length })
	callLinux(syscall.SYS_MUNMAP, [6]uintptr{address, length})
}
