//go:build wavetank && linux && amd64

package kernel

// This file has the system calls on open files and folders. Their contents stay in the simulator.

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"syscall"
)

const (
	pageBytes = 4096
	// maxFileBytes is the limit of the simulated disk.
	maxFileBytes = 1 << 28
	// maxAddedBytes limits what one process adds to the disk, which is in the simulator's memory.
	maxAddedBytes = 1 << 30

	fallocateKeepsSize = 1
)

// A node is a file or folder on the simulated disk. No other process uses that disk, so the size that
// is kept here stays right, and a write needs no answer.
type node struct {
	number   uint64
	isFolder bool
	size     int
	views    []*view
	locks    [lockKinds]lock
}

func (n *node) stat() syscall.Stat_t {
	const sectorBytes = 512
	mode := uint32(syscall.S_IFREG | 0o600)
	if n.isFolder {
		mode = syscall.S_IFDIR | 0o700
	}
	return syscall.Stat_t{
		Ino:     n.number + 1,
		Nlink:   1,
		Mode:    mode,
		Uid:     userID,
		Gid:     userID,
		Size:    int64(n.size),
		Blksize: pageBytes,
		Blocks:  int64((n.size + sectorBytes - 1) / sectorBytes),
		Mtim:    syscall.NsecToTimespec(epoch),
	}
}

func (n *node) setSize(size int) {
	for _, v := range n.views {
		v.resize(n.size, size)
	}
	n.size = size
}

// admit ends the run if the disk has no room for this new size of a file.
func (k *Kernel) admit(n *node, size int) {
	k.addedBytes += size - n.size
	if size > maxFileBytes {
		k.unsupported(fmt.Sprintf("a file of more than %d MiB", maxFileBytes>>20))
	}
	if k.addedBytes > maxAddedBytes {
		k.unsupported(fmt.Sprintf("more than %d MiB of files (deleted ones count)", maxAddedBytes>>20))
	}
}

func (k *Kernel) resize(n *node, size int) syscall.Errno {
	switch {
	case n.isFolder:
		return syscall.EISDIR
	case size < 0:
		return syscall.EINVAL
	case size != n.size:
		k.admit(n, size)
		k.Tell(resizeFile, n.number, uint64(size), nil)
		n.setSize(size)
	}
	return 0
}

// A file is an open node.
type file struct {
	kernel *Kernel
	node   *node
	path   string
	flags  int
	offset int
	// unlisted has the entries of a folder that have not been read. It is nil before the first read.
	unlisted []byte
}

func (f *file) mayRead() bool { return f.flags&syscall.O_ACCMODE != syscall.O_WRONLY }

func (f *file) mayWrite() bool { return f.flags&syscall.O_ACCMODE != syscall.O_RDONLY }

func (f *file) close() {
	for kind := range f.node.locks {
		f.node.locks[kind].release(f)
	}
}

func (f *file) serve(c call) (int, syscall.Errno) {
	switch c.Number {
	case syscall.SYS_READ:
		count, errno := f.read(c.bytes(1), f.offset)
		f.offset += count
		return count, errno
	case syscall.SYS_PREAD64:
		return f.read(c.bytes(1), c.int(3))
	case syscall.SYS_WRITE:
		return f.writeNext(c.bytes(1))
	case syscall.SYS_WRITEV:
		return f.writeNext(c.gathered())
	case syscall.SYS_PWRITE64:
		return f.write(c.bytes(1), c.int(3))
	case syscall.SYS_LSEEK:
		return f.seek(c.int(1), c.int(2))
	case syscall.SYS_FSTAT:
		store(c, 1, f.node.stat())
		return 0, 0
	case syscall.SYS_GETDENTS64:
		return f.list(c)
	case syscall.SYS_FTRUNCATE:
		if !f.mayWrite() {
			return 0, syscall.EINVAL
		}
		return 0, f.kernel.resize(f.node, c.int(1))
	case syscall.SYS_FALLOCATE:
		return 0, f.allocate(c.int(1), c.int(2)+c.int(3))
	case syscall.SYS_FSYNC, syscall.SYS_FDATASYNC:
		return 0, f.sync(c.Number == syscall.SYS_FDATASYNC)
	case syscall.SYS_FLOCK:
		return 0, f.flock(c.int(1))
	case syscall.SYS_FCNTL:
		return f.control(c)
	}
	return 0, syscall.ENOTSOCK
}

func (f *file) read(into []byte, offset int) (int, syscall.Errno) {
	switch {
	case f.node.isFolder:
		return 0, syscall.EISDIR
	case !f.mayRead():
		return 0, syscall.EBADF
	case offset < 0:
		return 0, syscall.EINVAL
	case offset >= f.node.size:
		return 0, 0
	}
	length := binary.LittleEndian.AppendUint64(nil, uint64(min(len(into), f.node.size-offset)))
	answer, errno := f.kernel.ask(readFile, f.node.number, uint64(offset), length)
	return copy(into, answer.Data), errno
}

// writeNext writes at the file's own offset.
func (f *file) writeNext(data []byte) (int, syscall.Errno) {
	if f.flags&syscall.O_APPEND != 0 {
		f.offset = f.node.size
	}
	count, errno := f.write(data, f.offset)
	f.offset += count
	return count, errno
}

func (f *file) write(data []byte, offset int) (int, syscall.Errno) {
	switch {
	case !f.mayWrite():
		return 0, syscall.EBADF
	case offset < 0 || offset > math.MaxInt-len(data):
		return 0, syscall.EINVAL
	case len(data) == 0:
		return 0, 0
	}
	size := max(f.node.size, offset+len(data))
	f.kernel.admit(f.node, size)
	f.kernel.Tell(writeFile, f.node.number, uint64(offset), data)
	f.node.setSize(size)
	for _, v := range f.node.views {
		v.update(data, offset)
	}
	// O_SYNC includes the bit of O_DSYNC.
	if f.flags&syscall.O_DSYNC != 0 {
		if errno := f.sync(f.flags&syscall.O_SYNC != syscall.O_SYNC); errno != 0 {
			return 0, errno
		}
	}
	return len(data), 0
}

func (f *file) seek(offset, whence int) (int, syscall.Errno) {
	switch whence {
	case io.SeekStart:
	case io.SeekCurrent:
		offset += f.offset
	case io.SeekEnd:
		offset += f.node.size
	default:
		return 0, syscall.EINVAL
	}
	if offset < 0 {
		return 0, syscall.EINVAL
	}
	f.offset = offset
	f.unlisted = nil
	return offset, 0
}

// allocate reserves space up to an offset. The disk is never full, so only the size can change.
func (f *file) allocate(mode, end int) syscall.Errno {
	switch {
	case !f.mayWrite():
		return syscall.EBADF
	case mode == 0:
		return f.kernel.resize(f.node, max(f.node.size, end))
	case mode == fallocateKeepsSize:
		return 0
	}
	return syscall.EOPNOTSUPP
}

// sync waits for its turn: see [Kernel.Settle].
func (f *file) sync(isDataOnly bool) syscall.Errno {
	turn := make(chan struct{})
	f.kernel.syncs = append(f.kernel.syncs, turn)
	<-turn
	var dataOnly uint64
	if isDataOnly {
		dataOnly = 1
	}
	_, errno := f.kernel.ask(syncFile, f.node.number, dataOnly, nil)
	return errno
}

// list fills a buffer with entries of a folder, as struct linux_dirent64.
func (f *file) list(c call) (int, syscall.Errno) {
	const (
		lengthOffset = 16
		nameOffset   = 19
		alignment    = 8
	)
	if f.unlisted == nil {
		answer, errno := f.kernel.ask(listFolder, 0, 0, []byte(f.path))
		if errno != 0 {
			return 0, errno
		}
		f.unlisted = append([]byte{}, answer.Data...)
	}
	buffer := c.bytes(1)
	filled := 0
	for len(f.unlisted) > 0 {
		name, rest, _ := bytes.Cut(f.unlisted, []byte{0})
		length := (nameOffset + len(name) + alignment) / alignment * alignment
		if filled+length > len(buffer) {
			break
		}
		entry := buffer[filled : filled+length]
		// The type stays unknown, so Go looks it up. It would skip an entry whose inode is 0.
		clear(entry)
		entry[0] = 1
		binary.LittleEndian.PutUint16(entry[lengthOffset:], uint16(length))
		copy(entry[nameOffset:], name)
		filled += length
		f.unlisted = rest
	}
	return filled, 0
}
