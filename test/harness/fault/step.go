package fault

import (
	"time"
	"unsafe"
)

// StepWallClock returns what time.Now would have returned instead of t, after such a step of the wall clock.
// t must have a monotonic reading, which stays. The package time has no function for that.
func StepWallClock(t time.Time, by time.Duration) time.Time {
	stepped := t.Add(by)
	(*struct{ _, monotonic time.Duration })(unsafe.Pointer(&stepped)).monotonic -= by
	return stepped
}
