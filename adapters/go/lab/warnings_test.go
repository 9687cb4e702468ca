package lab

import (
	"strings"
	"sync"
	"testing"
)

type (
	snapshotter   struct{ idle }
	snapshotArgs  struct{ data []byte }
	snapshotReply struct{ Term int }
	progress      struct{ sent int }
)

func (*snapshotter) InstallSnapshot(*snapshotArgs, *snapshotReply)     {}
func (*snapshotter) SendSnapshot(int, *sync.WaitGroup)                 {}
func (*snapshotter) SendSnapshotTo(int, *progress)                     {}
func (*snapshotter) BroadcastSnapshot(*snapshotReply, *sync.WaitGroup) {}
func (*snapshotter) HasSnapshot(*snapshotReply, *progress) bool        { return false }

func TestOnlyHandlersGetWarnings(t *testing.T) {
	got := (&trial{peers: []peer{&snapshotter{}}}).takeWarnings()
	if len(got) != 1 || !strings.Contains(got[0], "field data of snapshotArgs") {
		t.Errorf("got %q", got)
	}
}
