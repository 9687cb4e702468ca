package pipe

import (
	"io"
	"os"
	"syscall"
	"unsafe"
)

// A directFile makes its system calls without telling Go's scheduler. Otherwise, the scheduler would
// see a blocked thread at every input, and wake other threads to take over its work.
//
// The os.File repeats each call that fails, since it knows what the errors mean.
type directFile struct {
	descriptor uintptr
	file       *os.File
}

func direct(descriptor uintptr, file *os.File) io.ReadWriter { return directFile{descriptor, file} }

func (f directFile) Read(buffer []byte) (int, error) {
	count, ok := f.transfer(syscall.SYS_READ, buffer)
	switch {
	case !ok:
		return f.file.Read(buffer)
	case count == 0 && len(buffer) > 0:
		return 0, io.EOF
	}
	return count, nil
}

func (f directFile) Write(data []byte) (int, error) {
	count, _ := f.transfer(syscall.SYS_WRITE, data)
	if count == len(data) {
		return count, nil
	}
	rest, err := f.file.Write(data[count:])
	return count + rest, err
}

func (f directFile) transfer(call uintptr, data []byte) (count int, ok bool) {
	result, _, errno := syscall.RawSyscall(call, f.descriptor,
		uintptr(unsafe.Pointer(unsafe.SliceData(data))), uintptr(len(data)))
	if errno != 0 {
		return 0, false
	}
	return int(result), true
}
