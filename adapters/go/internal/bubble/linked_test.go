//go:build wavetank

package bubble

import (
	"hash/maphash"
	"os"
	"testing"
	"time"
	_ "unsafe" // for go:linkname
)

//go:linkname fastrand runtime.fastrand
func fastrand() uint32

//go:linkname fastrandn runtime.fastrandn
func fastrandn(uint32) uint32

//go:linkname fastrand64 runtime.fastrand64
func fastrand64() uint64

//go:linkname randn runtime.randn
func randn(uint32) uint32

//go:linkname cheaprand runtime.cheaprand
func cheaprand() uint32

//go:linkname cheaprandn runtime.cheaprandn
func cheaprandn(uint32) uint32

//go:linkname cheaprand64 runtime.cheaprand64
func cheaprand64() int64

//go:linkname nanotime runtime.nanotime
func nanotime() int64

func TestTheRuntimesGeneratorsFollowTheSeedAndDoNotRepeat(t *testing.T) {
	const bound = 1 << 30
	folder := t.TempDir()
	for name, draw := range map[string]func() any{
		"fastrand":    func() any { return fastrand() },
		"fastrandn":   func() any { return fastrandn(bound) },
		"fastrand64":  func() any { return fastrand64() },
		"randn":       func() any { return randn(bound) },
		"cheaprand":   func() any { return cheaprand() },
		"cheaprandn":  func() any { return cheaprandn(bound) },
		"cheaprand64": func() any { return cheaprand64() },
		"maphash":     func() any { return maphash.String(maphash.MakeSeed(), "key") },
		"MkdirTemp": func() any {
			path, _ := os.MkdirTemp(folder, "")
			_ = os.Remove(path)
			return path
		},
	} {
		drawTwice := func(note func(any)) {
			first := draw()
			if first == draw() {
				t.Errorf("%s repeats %v", name, first)
			}
			note(first)
		}
		first := inBubble(1, drawTwice)
		if first != inBubble(1, drawTwice) || first == inBubble(2, drawTwice) {
			t.Errorf("%s does not follow the seed", name)
		}
	}
}

func TestNanotimeIsVirtual(t *testing.T) {
	slept := inBubble(1, func(note func(any)) {
		before := nanotime()
		time.Sleep(time.Minute)
		note(time.Duration(nanotime() - before))
	})
	if slept != "1m0s " {
		t.Errorf("a minute took %s", slept)
	}
}
