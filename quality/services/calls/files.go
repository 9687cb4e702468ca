//go:build wavetank

package main

import (
	"bytes"
	"fmt"
	"os"
	"runtime/debug"
	"time"

	"golang.org/x/sys/unix"
)

const page = 4096

func mapFile(file *os.File, length, sharing int) []byte {
	return value(unix.Mmap(int(file.Fd()), 0, length, unix.PROT_READ|unix.PROT_WRITE, sharing))
}

func create(name string, size int64) *os.File {
	file := value(os.Create(name))
	must(file.Truncate(size))
	return file
}

func storeFaults(memory []byte) (hasFaulted bool) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() { hasFaulted = recover() != nil }()
	memory[0]++
	return false
}

func maps() {
	file := create("mapped", 2*page)
	shared := mapFile(file, 3*page, unix.MAP_SHARED)
	copy(shared[page-2:], "stored")
	value(file.WriteAt([]byte("S"), page-2))
	equal(string(shared[page-2:][:6]), "Stored")
	equal(string(value(os.ReadFile("mapped"))[page-2:][:6]), "Stored")

	// The file shrinks through its path, and grows through the descriptor.
	must(os.Truncate("mapped", page-1))
	value(file.WriteAt([]byte("x"), page))
	equal(string(shared[page-2:][:4]), "S\x00x\x00")

	readOnly := value(unix.Mmap(int(file.Fd()), 0, page, unix.PROT_READ, unix.MAP_SHARED))
	equal(storeFaults(readOnly), true)
	value(file.WriteAt([]byte("w"), 0))
	equal(readOnly[0], 'w')
	equal(storeFaults(readOnly), true)
	must(unix.Munmap(readOnly))

	private := mapFile(file, page, unix.MAP_PRIVATE)
	private[page-2]++
	must(unix.Munmap(private))
	must(file.Truncate(9 * page))
	shared = value(unix.Mremap(shared, 9*page, unix.MREMAP_MAYMOVE))
	value(file.ReadAt(shared[8*page:][:1], page-2))
	must(unix.Munmap(shared))
	value(file.WriteAt([]byte("!"), 8*page+1))
	equal(string(value(os.ReadFile("mapped"))[8*page:][:2]), "S!")
}

// readOnlyMaps follow their file and refuse stores, in their first pages and in distant ones.
func readOnlyMaps() {
	const length = 128 << 20
	file := create("read-only", length)
	mapped := value(unix.Mmap(int(file.Fd()), 0, length, unix.PROT_READ, unix.MAP_SHARED))
	writeAndLook := func() {
		for _, offset := range []int{0, page - 1, 2 * page, length/2 - 1, length - 2} {
			equal(string(mapped[offset:][:2]), "\x00\x00")
			value(file.WriteAt([]byte("ab"), int64(offset)))
			equal(string(mapped[offset:][:2]), "ab")
			equal(storeFaults(mapped[offset:]), true)
		}
	}
	writeAndLook()
	value(file.WriteAt(make([]byte, page), 0))
	must(file.Truncate(page))
	must(file.Truncate(length))
	writeAndLook()
	must(unix.Munmap(mapped))
	must(file.Truncate(0))
}

// largeFiles would exceed the limits on the disk and on memory, if holes took any space.
func largeFiles() {
	const size = 4 << 30
	for i := range 10 {
		file := create(fmt.Sprint("segment", i), size)
		mapFile(file, size, unix.MAP_SHARED)[size-1] = 1
		must(file.Sync())
	}
}

// leaveSurvivors makes some things durable, and one not.
func leaveSurvivors() {
	must(os.Chdir("/"))
	must(os.WriteFile("synced", []byte("sync"), 0o640))
	must(os.Chtimes("synced", time.Time{}, time.Unix(77, 0)))
	must(os.Link("synced", "hard"))
	must(os.Symlink("hard", "soft"))
	memory := mapFile(create("map", page), page, unix.MAP_SHARED)
	unix.Sync()
	copy(memory, "msync")
	must(unix.Msync(memory, unix.MS_SYNC))
	copy(memory, "store")
}

func reportSurvivors() {
	status := value(os.Stat("soft"))
	stored := bytes.TrimRight(value(os.ReadFile("map")), "\x00")
	fmt.Printf("found %s %o %d %s\n", value(os.ReadFile("soft")), status.Mode(), status.ModTime().Unix(), stored)
}
