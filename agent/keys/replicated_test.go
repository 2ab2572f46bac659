package keys_test

// Replicated keys when slots are lost. test/sim has the tests of large values.

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/keys"
	"yr/pkg/yr"
	"yr/test/harness/seeds"
)

// set writes small values as agent/data does.
func (m *member) set(s *keys.Set, done func([]keys.Outcome, error)) {
	if m.NeedsGroups(s) {
		m.SetWithSecondHolder(s, done)
	} else {
		m.Set(s, done)
	}
}

// reboot starts the daemon again with empty memory.
func (m *member) reboot() {
	m.kill()
	m.table, m.blank = keys.NewMemory(), true
	m.start()
}

// codeOf waits for the result of a request.
func (m *member) codeOf(request func(done func(error))) yr.Code {
	code, over := yr.Internal, false
	m.act(m.life, func() { request(func(err error) { code, over = yr.CodeOf(err), true }) })
	m.w.until(time.Minute, func() bool { return over })
	return code
}

func (m *member) setReplicated(tenant yr.Tenant, names ...string) yr.Code {
	s := &keys.Set{Tenant: tenant, Mode: yr.Replicated}
	for _, name := range names {
		s.Writes = append(s.Writes, keys.Write{Key: []byte(name), Binding: keys.Binding{Value: []byte("1")}})
	}
	return m.codeOf(func(done func(error)) { m.set(s, func(_ []keys.Outcome, err error) { done(err) }) })
}

func (m *member) statCode(tenant yr.Tenant, name string) yr.Code {
	return m.codeOf(func(done func(error)) { m.Stat(tenant, []byte(name), func(_ *keys.Stat, err error) { done(err) }) })
}

func (m *member) acceptLoss(tenant yr.Tenant) yr.Code {
	return m.codeOf(func(done func(error)) { m.AcceptLoss(tenant, time.Time{}, done) })
}

// The model forgets nothing: a request may fail with KeyLost, but must never take a lost key for a missing one.
func TestReplicatedKeysAreLinearizableOrLost(t *testing.T) {
	seeds.Run(t, 4, func(t *testing.T, seed uint64) {
		w, stop := quiet(t, seed, 3), false
		h := &history{w: w, t: t, model: register, updates: seed%2 == 0, mode: yr.Replicated}
		names := make([]string, 40)
		for i := range names {
			names[i] = fmt.Sprint(i%8, ":", i)
		}
		h.clients(&stop, names...)
		for range 2 {
			w.nuisances(10)
			for _, m := range w.alive()[w.rand.IntN(2):] {
				m.reboot()
			}
			w.trouble()
			require.True(t, w.until(time.Minute, w.settled))
			w.run(time.Second)
		}
		stop = true
		w.until(2*patience, func() bool { return h.open == 0 })
		require.Positive(t, h.lost)
		h.check()
	})
}

func TestALossConcernsItsTenantAndGroupUntilItIsAccepted(t *testing.T) {
	m := quiet(t, 1, 1).nodes[0]
	require.Equal(t, yr.OK, m.setReplicated("", "lock:a", "lock:b", "once/a"))
	require.Equal(t, yr.OK, m.setReplicated("other", "lock:a"))
	require.Equal(t, yr.ObjectNotFound, m.statCode("", "lock:c"))

	m.reboot()
	require.Equal(t, yr.OK, m.setReplicated("", "lock:b", "new:a"))
	for name, code := range map[string]yr.Code{
		"lock:a": yr.KeyLost, "once/a": yr.KeyLost, "lock:b": yr.OK,
		"lock": yr.ObjectNotFound, "cache:a": yr.ObjectNotFound, "new:b": yr.ObjectNotFound,
	} {
		require.Equal(t, code, m.statCode("", name), name)
	}
	require.Equal(t, yr.ObjectNotFound, m.statCode("third", "lock:a"))
	for prefix, code := range map[string]yr.Code{"": yr.KeyLost, "lo": yr.KeyLost, "lock:x": yr.KeyLost, "new": yr.OK} {
		require.Equal(t, code, m.codeOf(func(done func(error)) {
			m.List(&keys.List{Prefix: []byte(prefix), Limit: 10}, func(_ []keys.Listed, _ uint64, err error) { done(err) })
		}), prefix)
	}

	require.Equal(t, yr.OK, m.acceptLoss(""))
	require.Equal(t, yr.ObjectNotFound, m.statCode("", "lock:a"))
	require.Equal(t, yr.KeyLost, m.statCode("other", "lock:a"))

	m.reboot()
	require.Equal(t, yr.KeyLost, m.statCode("", "lock:b"), "it was written before the last loss was accepted")
	require.Equal(t, yr.ObjectNotFound, m.statCode("", "once/a"), "its group had no key left")
}

func TestGroupsBeyondTheLimitShareOneEntry(t *testing.T) {
	w := quiet(t, 1, 1)
	m, names := w.nodes[0], make([]string, 3*yr.MaxKeyGroups)
	for i := range names {
		names[i] = fmt.Sprint(i, ":a")
	}
	require.Equal(t, yr.OK, m.setReplicated("", names...))
	require.Len(t, w.leader.slots.Groups.Uses, yr.MaxKeyGroups+1)
	m.reboot()
	for _, name := range names {
		require.Equal(t, yr.KeyLost, m.statCode("", name), name)
	}
}

func TestOnlyTheFirstWriteOfAGroupNeedsTheLeader(t *testing.T) {
	w := withDefaultTimeouts(t, 1, 1)
	m := w.nodes[0]
	require.Equal(t, yr.OK, m.setReplicated("", "known:a"))
	m.mute = w.now.Add(15 * time.Second)
	require.Equal(t, yr.OK, m.setReplicated("", "known:b"))
	require.Equal(t, yr.Unavailable, m.setReplicated("", "new:a"))
	require.True(t, w.until(time.Minute, w.settled))
	require.Equal(t, yr.ObjectNotFound, m.statCode("", "new:a"))
}
