package suspend

import (
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"
)

// laptop has clocks that a test moves.
type laptop struct {
	now       time.Time
	suspended time.Duration
	questions int
}

func (l *laptop) meter() *meter {
	ask := func() time.Duration {
		l.questions++
		return l.suspended
	}
	return &meter{origin: l.now, now: func() time.Time { return l.now }, ask: ask}
}

// setWallClock moves only the wall clock. The package time has no function for that.
func (l *laptop) setWallClock(by time.Duration) {
	l.now = l.now.Add(by)
	(*struct{ _, monotonic time.Duration })(unsafe.Pointer(&l.now)).monotonic -= by
	l.now = l.now.Add(time.Second)
}

func (l *laptop) suspend(d time.Duration) {
	l.suspended += d
	l.setWallClock(d)
}

func TestASuspensionCountsAndAStepOfTheClockDoesNot(t *testing.T) {
	l := &laptop{now: time.Now(), suspended: time.Minute}
	m := l.meter()
	totals := map[time.Time]time.Duration{l.now: m.total(l.now)}
	for _, event := range []func(){
		func() { l.suspend(8 * time.Hour) }, func() { l.setWallClock(time.Hour) },
		func() { l.setWallClock(-3 * time.Hour) }, func() { l.suspend(time.Second) },
	} {
		event()
		totals[l.now] = l.suspended
		for at, want := range totals {
			require.Equal(t, want, m.total(at), "an earlier time keeps its total")
		}
	}
	l.questions = 0
	m.total(l.now.Add(time.Hour))
	require.Zero(t, l.questions, "the kernel is asked only after a jump")
}

func TestThisMachineAgreesWithItsKernel(t *testing.T) {
	require.InDelta(t, askKernel().Seconds(), Total(time.Now()).Seconds(), 60)
}

func BenchmarkTotal(b *testing.B) {
	now := time.Now()
	for b.Loop() {
		Total(now)
	}
}
