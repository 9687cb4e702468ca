//go:build wavetank && linux && amd64

package kernel

// This file has the system calls that name a file or folder. The simulated disk has no owners,
// permissions, times or links.

import (
	"path"
	"strings"
	"syscall"
)

const atRemoveFolder = 0x200

// temporaryFolder is the name of that folder in the root.
const temporaryFolder = "tmp"

// The flags of an openPath record.
const (
	mayCreate = 1 << iota
	mustCreate
	truncates
)

func (k *Kernel) servePath(c call) (int, syscall.Errno) {
	name := k.pathOf(c)
	if name == "" {
		return 0, syscall.ENOENT
	}
	if d, ok := k.deviceAt(name); ok {
		return k.serveDevicePath(c, d)
	}
	// Libraries look for these to learn about the computer, and do without them.
	if !hasAnyPrefix(name, "/proc", "/sys/", "/etc/", "/usr/share/", "/usr/lib/locale/") {
		k.warnDuringInit("uses the file " + name)
	}
	// Programs assume that this folder exists. It is created on demand, and the error says if it is there.
	if top, _, _ := strings.Cut(name[1:], "/"); top == temporaryFolder {
		_, _ = k.ask(createFolder, 0, 0, []byte("/"+top))
	}
	switch c.Number {
	case syscall.SYS_OPENAT:
		return k.open(name, c.int(2))
	case syscall.SYS_MKDIRAT:
		_, errno := k.ask(createFolder, 0, 0, []byte(name))
		return 0, errno
	case syscall.SYS_UNLINKAT:
		_, errno := k.ask(removePath, uint64(c.int(2)&atRemoveFolder), 0, []byte(name))
		return 0, errno
	case syscall.SYS_RENAMEAT, sysRenameat2:
		if c.Number == sysRenameat2 && c.int(4) != 0 {
			return 0, syscall.EINVAL
		}
		return 0, k.rename(name, k.resolve(c.int(2), c.text(3)))
	}

	n, errno := k.find(name, 0)
	if errno != 0 {
		return 0, errno
	}
	switch c.Number {
	case syscall.SYS_NEWFSTATAT:
		store(c, 2, n.stat())
	case syscall.SYS_READLINKAT:
		return 0, syscall.EINVAL
	case syscall.SYS_TRUNCATE:
		return 0, k.resize(n, c.int(1))
	case syscall.SYS_CHDIR:
		if !n.isFolder {
			return 0, syscall.ENOTDIR
		}
		k.workingFolder = name
	}
	return 0, 0
}

// rename also updates the paths of open files and of the working folder.
func (k *Kernel) rename(from, to string) syscall.Errno {
	if _, errno := k.ask(renamePath, uint64(len(from)), 0, []byte(from+to)); errno != 0 {
		return errno
	}
	follow := func(name *string) {
		if strings.HasPrefix(*name+"/", from+"/") {
			*name = to + strings.TrimPrefix(*name, from)
		}
	}
	follow(&k.workingFolder)
	for _, d := range k.descriptors {
		if f, ok := d.(*file); ok {
			follow(&f.path)
		}
	}
	return 0
}

// pathOf returns the absolute path that a system call names first.
func (k *Kernel) pathOf(c call) string {
	if c.Number == syscall.SYS_TRUNCATE || c.Number == syscall.SYS_CHDIR {
		return k.resolve(-1, c.text(0))
	}
	// With no path, utimensat changes the descriptor itself.
	if c.Pointer(1) == nil {
		return k.resolve(c.int(0), ".")
	}
	return k.resolve(c.int(0), c.text(1))
}

// resolve returns the absolute path of a name that is relative to an open folder, or else to the
// working folder. An empty name stays empty.
func (k *Kernel) resolve(folder int, name string) string {
	if name == "" {
		return ""
	}
	if path.IsAbs(name) {
		return path.Clean(name)
	}
	if f, ok := k.descriptors[folder].(*file); ok {
		return path.Join(f.path, name)
	}
	return path.Join(k.workingFolder, name)
}

// find returns the file or folder at a path.
func (k *Kernel) find(name string, flags uint64) (*node, syscall.Errno) {
	answer, errno := k.ask(openPath, flags, 0, []byte(name))
	if errno != 0 {
		return nil, errno
	}
	n, ok := k.nodes[answer.First]
	if !ok {
		n = &node{number: answer.First}
		k.nodes[n.number] = n
	}
	n.isFolder = len(answer.Data) > 0
	n.setSize(int(answer.Second))
	return n, 0
}

func (k *Kernel) open(name string, flags int) (int, syscall.Errno) {
	var wanted uint64
	if flags&syscall.O_CREAT != 0 {
		wanted |= mayCreate
		if flags&syscall.O_EXCL != 0 {
			wanted |= mustCreate
		}
	}
	if flags&syscall.O_TRUNC != 0 {
		wanted |= truncates
	}
	n, errno := k.find(name, wanted)
	if errno != 0 {
		return 0, errno
	}
	f := &file{kernel: k, node: n, path: name, flags: flags}
	if n.isFolder && f.mayWrite() {
		return 0, syscall.EISDIR
	}
	if !n.isFolder && flags&syscall.O_DIRECTORY != 0 {
		return 0, syscall.ENOTDIR
	}
	return k.add(f), 0
}
