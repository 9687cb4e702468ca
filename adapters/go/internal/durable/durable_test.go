package durable

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"testing/fstest"
)

func TestAFolderGetsItsNameOnlyWhenAllOfItIsSynced(t *testing.T) {
	finished, to := filepath.Join(t.TempDir(), "new"), filepath.Join(t.TempDir(), "final")
	if err := os.CopyFS(finished, fstest.MapFS{"inner/file": {}}); err != nil {
		t.Fatal(err)
	}
	if err := rename(finished, to, func(*os.File) error { return syscall.EIO }); !errors.Is(err, syscall.EIO) {
		t.Fatalf("a failed sync gives %v", err)
	}
	var synced []string
	err := rename(finished, to, func(file *os.File) error {
		if _, err := os.Stat(to); err == nil {
			t.Errorf("%s is synced after the rename", file.Name())
		}
		synced = append(synced, filepath.Base(file.Name()))
		return nil
	})
	if err != nil || !slices.Equal(synced, []string{"new", "inner", "file"}) {
		t.Errorf("synced %v, with the error %v", synced, err)
	}
	if _, err := os.Stat(filepath.Join(to, "inner/file")); err != nil {
		t.Error(err)
	}
}
