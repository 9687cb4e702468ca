// Package durable puts files into a cache that trusts whatever it finds there.
package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Rename gives a finished file or folder its final name. After a power loss, that name is either
// missing or has the whole content.
func Rename(finished, to string) error {
	return rename(finished, to, (*os.File).Sync)
}

func rename(finished, to string, sync func(*os.File) error) error {
	err := filepath.WalkDir(finished, func(path string, entry fs.DirEntry, err error) error {
		// A link is stored with its folder.
		if err != nil || entry.Type() == fs.ModeSymlink {
			return err
		}
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		err = sync(file)
		// Some network file systems have no sync for folders.
		if entry.IsDir() && (errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported)) {
			return nil
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot store %s: %w", to, err)
	}
	return os.Rename(finished, to)
}
