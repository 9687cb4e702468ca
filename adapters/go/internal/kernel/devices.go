//go:build wavetank && linux && amd64

package kernel

// The standard streams, and the few files that every server has outside its simulated disk.

import (
	"fmt"
	"strconv"
	"syscall"
)

// maxServers is the size of the largest cluster.
const maxServers = 9

// executable is what os.Executable returns. The file is empty, since the real one differs between builds.
const executable = "/wavetank-service"

// Host returns the name of a server.
func Host(id int) string { return "n" + strconv.Itoa(id) }

// A device is a descriptor that the simulated disk does not know. Writes are discarded unless it is
// the log.
type device struct {
	kernel   *Kernel
	unread   []byte
	isRandom bool
	isLog    bool
	target   string // if it is a symbolic link
}

func (k *Kernel) deviceAt(path string) (*device, bool) {
	switch path {
	case "/dev/null", executable:
		return &device{kernel: k}, true
	case "/dev/random", "/dev/urandom":
		return &device{kernel: k, isRandom: true}, true
	case "/dev/stdout", "/dev/stderr":
		return &device{kernel: k, isLog: true}, true
	case "/proc/self/exe":
		return &device{kernel: k, target: executable}, true
	case "/etc/passwd":
		return &device{kernel: k, unread: fmt.Appendf(nil, "service:x:%d:%[1]d::/:/bin/sh\n", userID)}, true
	case "/etc/group":
		return &device{kernel: k, unread: fmt.Appendf(nil, "service:x:%d:\n", userID)}, true
	case "/etc/nsswitch.conf":
		return &device{kernel: k, unread: []byte("hosts: files\n")}, true
	// gRPC also looks up TXT records. Over TCP, that is refused, which it ignores.
	case "/etc/resolv.conf":
		return &device{kernel: k, unread: []byte("nameserver 127.0.0.1\noptions use-vc\n")}, true
	case "/etc/hosts":
		hosts := []byte("127.0.0.1 localhost\n")
		for id := 1; id <= maxServers; id++ {
			ip := addressOf(uint64(id))
			hosts = fmt.Appendf(hosts, "%d.%d.%d.%d %s\n", ip[0], ip[1], ip[2], ip[3], Host(id))
		}
		return &device{kernel: k, unread: hosts}, true
	}
	return nil, false
}

func (k *Kernel) serveDevicePath(c call, d *device) (int, syscall.Errno) {
	switch c.Number {
	case syscall.SYS_OPENAT:
		return k.add(d), 0
	case syscall.SYS_READLINKAT:
		if d.target == "" {
			return 0, syscall.EINVAL
		}
		return copy(c.bytes(2), d.target), 0
	case syscall.SYS_NEWFSTATAT:
		store(c, 2, d.stat())
		return 0, 0
	}
	return 0, syscall.EACCES
}

func (d *device) stat() syscall.Stat_t {
	return syscall.Stat_t{Nlink: 1, Mode: syscall.S_IFIFO | 0o666, Size: int64(len(d.unread))}
}

func (d *device) close() {}

func (d *device) serve(c call) (int, syscall.Errno) {
	switch c.Number {
	case syscall.SYS_READ:
		if d.isRandom {
			return fillRandomly(c.bytes(1)), 0
		}
		count := copy(c.bytes(1), d.unread)
		d.unread = d.unread[count:]
		return count, 0
	case syscall.SYS_WRITE:
		if d.isLog {
			d.kernel.log(c.bytes(1))
		}
		return c.int(2), 0
	case syscall.SYS_FSTAT:
		store(c, 1, d.stat())
		return 0, 0
	case syscall.SYS_FCNTL:
		return d.kernel.control(c, syscall.O_RDWR)
	}
	return 0, syscall.EINVAL
}
