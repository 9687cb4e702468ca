//go:build wavetank

package bubble

import "runtime"

func init() {
	hooks.run = runtime.WavetankRun
	hooks.seed = runtime.WavetankSeed
	hooks.nextInput = runtime.WavetankBeginInput
	hooks.wait = runtime.WavetankWait
	hooks.nextTimer = runtime.WavetankNextTimer
	hooks.lateness = runtime.WavetankLateness
	hooks.setExactTimers = runtime.WavetankSetExactTimers
	hooks.onLockOrSend = runtime.WavetankOnLockOrSend
	hooks.countLocks = runtime.WavetankCountLocks
	hooks.creators = runtime.WavetankCreators
	hooks.lastWait = runtime.WavetankLastWait
	hooks.returns = runtime.WavetankReturns
	hooks.deepReturns = runtime.WavetankDeepReturns
	hooks.main = runtime.WavetankMain
	hooks.goroutine = runtime.WavetankGoroutine
	hooks.standardPackages = runtime.WavetankStandardPackages
	hooks.goroutines = goroutines
}

func goroutines() (all []GoroutineState) {
	for _, stack := range runtime.WavetankStacks() {
		all = append(all, GoroutineState(stack))
	}
	return all
}
