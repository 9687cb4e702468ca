//go:build wavetank && linux && amd64

package kernel

// Read-only memory maps of files, as bbolt uses them. Each is a copy in anonymous memory, which every
// write to the file updates.

import (
	"runtime"
	"slices"
	"syscall"
	"unsafe"
)

// A view is the memory of one map. A map may be much larger than its file, so only the pages that
// the file has are accessible, and count against the memory limit.
type view struct {
	memory     []byte
	offset     int // in the file
	accessible int
}

func (v *view) address() uintptr { return uintptr(unsafe.Pointer(unsafe.SliceData(v.memory))) }

// within returns the position in the view for an offset in the file, or the nearest one.
func (v *view) within(offset int) int { return min(max(offset-v.offset, 0), len(v.memory)) }

func (v *view) resize(before, now int) {
	if now < before {
		clear(v.memory[v.within(now):v.within(before)])
	}
	if needed := v.within(now); needed > v.accessible {
		const readAndWrite = syscall.PROT_READ | syscall.PROT_WRITE
		if _, errno := callLinux(syscall.SYS_MPROTECT, [6]uintptr{v.address(), uintptr(needed), readAndWrite}); errno != 0 {
			runtime.WavetankOutOfMemory()
		}
		v.accessible = needed
	}
}

func (v *view) update(data []byte, offset int) {
	skipped := min(max(v.offset-offset, 0), len(data))
	copy(v.memory[v.within(offset):], data[skipped:])
}

func (k *Kernel) mapMemory(c call) (int, syscall.Errno) {
	length, protection, flags, offset := c.Args[1], c.int(2), c.int(3), c.int(5)
	if flags&syscall.MAP_ANONYMOUS != 0 {
		return callLinux(c.Number, c.Args)
	}
	f, ok := k.descriptors[c.int(4)].(*file)
	if !ok {
		return 0, syscall.EBADF
	}
	if protection&syscall.PROT_WRITE != 0 {
		return k.unsupported("a writable memory map of " + f.path)
	}
	const reserves = syscall.MAP_ANONYMOUS | syscall.MAP_PRIVATE | syscall.MAP_NORESERVE
	address, errno := callLinux(c.Number, [6]uintptr{0, length, syscall.PROT_NONE, reserves, ^uintptr(0)})
	if errno != 0 {
		return 0, errno
	}
	// The memory is not Go's, so its address may be kept as a number.
	start := *(**byte)(unsafe.Pointer(&address))
	v := &view{memory: unsafe.Slice(start, length), offset: offset}
	v.resize(0, f.node.size)
	if _, errno := f.read(v.memory[:v.accessible], offset); errno != 0 {
		return 0, errno
	}
	f.node.views = append(f.node.views, v)
	return address, 0
}

func (k *Kernel) unmapMemory(c call) (int, syscall.Errno) {
	for _, n := range k.nodes {
		n.views = slices.DeleteFunc(n.views, func(v *view) bool { return v.address() == c.Args[0] })
	}
	return callLinux(c.Number, c.Args)
}
