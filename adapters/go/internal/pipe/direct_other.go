//go:build !linux

package pipe

import (
	"io"
	"os"
)

// direct returns the file itself, since only Linux has stable numbers for its system calls.
func direct(_ uintptr, file *os.File) io.ReadWriter { return file }
