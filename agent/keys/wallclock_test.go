package keys_test

// Steps of the wall clock, which the monotonic clock does not follow.

import (
	"testing"
	"time"
	"unsafe"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/harness/seeds"
)

func withMonotonicReading(t time.Time) time.Time {
	now := time.Now()
	return now.Add(t.Sub(now))
}

// stepWallClock returns what time.Now would after such a step. The package time has no function for that.
func stepWallClock(t time.Time, by time.Duration) time.Time {
	stepped := t.Add(by)
	(*struct{ _, monotonic time.Duration })(unsafe.Pointer(&stepped)).monotonic -= by
	return stepped
}

func TestASimulatedStepChangesOnlyTheWallClock(t *testing.T) {
	before := withMonotonicReading(time.Unix(1000, 0))
	after := stepWallClock(before, time.Hour)
	require.Zero(t, after.Sub(before))
	require.EqualValues(t, 4600, after.Unix())
}

func TestALeaseEndsAlthoughItsHoldersClockIsSetBack(t *testing.T) {
	w := withDefaultTimeouts(t, 1, 3)
	holders, reader := w.holdersOf("k"), w.others("k")[0]
	if reader == holders[1] {
		reader = w.others("k")[1]
	}
	w.write(holders[0], "k", "old", yr.Causal)
	for range 3 {
		require.Equal(t, "old", w.read(reader, "k"))
	}
	reader.wallStep = -2 * time.Hour
	holders[0].link(reader).cut = w.now.Add(1200 * time.Millisecond) // the recall arrives after the lease has ended
	w.write(holders[0], "k", "new", yr.Causal)
	w.run(time.Second)
	require.Equal(t, "new", w.read(reader, "k"))
}

// lockModel is a key that is written only while it is absent, and expires after ttl, give or take slack.
func lockModel(ttl, slack time.Duration) porcupine.Model {
	m := porcupine.NondeterministicModel{
		Partition: byKey,
		Init:      func() []any { return []any{action{}} }, // the state is the write that holds the lock
		Step: func(state, input, output any) (next []any) {
			holder, in := state.(action), input.(action) //nolint:forcetypeassert // nothing else is put there
			mayBeHeld, mayBeFree := false, true
			if taken := holder.span; taken != nil {
				mayBeHeld = taken.answered.IsZero() || in.span.asked.Sub(taken.answered) < ttl+slack
				mayBeFree = output == nil || in.span.answered.Sub(taken.asked) > ttl-slack
			}
			if mayBeHeld && (output == nil || output == exists || output == holder.value) {
				next = append(next, holder)
			}
			if mayBeFree && output == "" {
				next = append(next, action{})
			}
			if mayBeFree && (output == nil || output == written) {
				next = append(next, in)
			}
			return next
		},
	}
	return m.ToModel()
}

func TestLocksExpireOnTimeWhateverTheWallClocksSay(t *testing.T) {
	seeds.Run(t, 4, func(t *testing.T, seed uint64) {
		const ttl = 3 * time.Second
		w, stop := quiet(t, seed, 3), false
		h := &history{w: w, t: t, model: lockModel(ttl, 50*time.Millisecond), lockTime: ttl}
		h.clients(&stop)
		for range 3 {
			w.nuisances(10)
			require.True(t, w.until(time.Minute, w.settled))
			w.trouble()
			for _, m := range w.nodes { // a node that is joining or restarting registers with this clock
				m.wallStep = time.Duration(w.rand.IntN(600)-300) * time.Minute
			}
			w.leader.takeOver()
			require.True(t, w.until(time.Minute, w.settled))
		}
		w.run(2 * ttl)
		stop = true
		w.until(2*patience, func() bool { return h.open == 0 })
		require.Greater(t, h.answered, 10*h.unknown)
		h.check()
	})
}
