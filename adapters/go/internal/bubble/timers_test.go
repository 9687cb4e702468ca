//go:build wavetank

package bubble

import (
	"context"
	"testing"
	"time"
)

// inGoroutine returns what f returns in a bubble. The first goroutine would have exact timers.
func inGoroutine[Result any](t *testing.T, f func() Result) (result Result) {
	if err := Prepare(); err != nil {
		t.Fatal(err)
	}
	inBubble(1, func(func(any)) {
		done := make(chan Result)
		go func() { done <- f() }()
		result = <-done
	})
	return result
}

func TestTimersAreSlightlyLate(t *testing.T) {
	// Each of these waits, and returns the time at which it has woken.
	waits := map[string]func(time.Duration) time.Time{
		"Sleep":              func(d time.Duration) time.Time { time.Sleep(d); return time.Now() },
		"After":              func(d time.Duration) time.Time { <-time.After(d); return time.Now() },
		"the value of After": func(d time.Duration) time.Time { return <-time.After(d) },
		"Reset": func(d time.Duration) time.Time {
			timer := time.NewTimer(time.Hour)
			timer.Reset(d)
			return <-timer.C
		},
		"a timer that is read later": func(d time.Duration) time.Time {
			timer := time.NewTimer(d)
			WithExactTimers(func() { time.Sleep(d) })
			return <-timer.C
		},
		"Ticker": func(d time.Duration) time.Time {
			ticker := time.NewTicker(max(1, d))
			defer ticker.Stop()
			return <-ticker.C
		},
		"AfterFunc": func(d time.Duration) time.Time {
			woken := make(chan time.Time)
			time.AfterFunc(d, func() { woken <- time.Now() })
			return <-woken
		},
		"a context": func(d time.Duration) time.Time {
			ctx, cancel := context.WithTimeout(context.Background(), max(1, d))
			defer cancel()
			<-ctx.Done()
			return time.Now()
		},
	}
	for name, wait := range waits {
		lateness := inGoroutine(t, func() (lateness []time.Duration) {
			for _, d := range []time.Duration{time.Second, 0, 1, time.Millisecond, time.Second} {
				deadline := time.Now().Add(d)
				lateness = append(lateness, wait(d).Sub(deadline))
			}
			return lateness
		})
		for _, late := range lateness {
			if late <= 0 || late > 2*time.Microsecond {
				t.Errorf("%s is late by %v", name, lateness)
				break
			}
		}
	}
}

func TestLateTimersFireInTheSameTick(t *testing.T) {
	const rounds, period = 100, 10 * time.Millisecond
	fired := 0
	inBubble(1, func(note func(any)) {
		go func() {
			for range rounds {
				time.Sleep(period)
				fired++
			}
		}()
		time.Sleep(rounds * period)
		Wait()
		if fired != rounds {
			t.Errorf("%d of %d sleeps have ended", fired, rounds)
		}
	})
}

func TestFrequentTimersBarelySpeedUpTheClock(t *testing.T) {
	const rounds, period = 1000, 10 * time.Microsecond
	elapsed := inGoroutine(t, func() [2]time.Duration {
		start, exactStart := time.Now(), ExactNow()
		for range rounds {
			time.Sleep(period)
		}
		return [2]time.Duration{time.Since(start), ExactNow().Sub(exactStart)}
	})
	if want := rounds * period; elapsed[0] > want+want/500 || elapsed[1] != want {
		t.Errorf("sleeps of %v took %v, and %v by the exact clock", want, elapsed[0], elapsed[1])
	}
}

// The simulator passes time in pieces of any size, which must not show on the clock.
func TestTheFirstGoroutineHasExactTimers(t *testing.T) {
	got := inBubble(1, func(note func(any)) {
		start := time.Now()
		time.Sleep(time.Second)
		time.Sleep(time.Second)
		note(time.Since(start))
	})
	if got != "2s " {
		t.Errorf("two sleeps of a second took %s", got)
	}
}
