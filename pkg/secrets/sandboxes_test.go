package secrets

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

var sandboxKeys = []string{
	"sandboxes/a/sb-1", "programs/a/yr.sandbox/snapshots/1", "programs/a-b/yr.sandbox/snapshots/1",
	"programs/b/yr.sandbox/paused/sb-1",
}

func TestSandboxesAreEncryptedOnceNoNodeRuns030(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b atomic.Pointer[yr.NodeView]
		setB := func(version, state string) {
			b.Store(&yr.NodeView{ID: "b", Version: version, State: yr.NodeStateNamed(state)})
		}
		setB("0.3.0", "ready")
		o := nodeOf(t)
		o.Nodes = func(context.Context) ([]yr.NodeView, error) { return []yr.NodeView{*b.Load()}, nil }
		o.Master = true
		s := New(o)
		require.NoError(t, s.publish(t.Context(), newKey(), 0))
		put(t, o.Records, doneRecord, "")
		require.NoError(t, s.Open(t.Context()))
		defer s.Close(t.Context())
		check := func(plain bool, why string) {
			time.Sleep(time.Minute) // virtual
			for _, key := range sandboxKeys {
				require.Equal(t, plain, get(t, o.Records, key) == password, "%s: %s", key, why)
				require.Equal(t, password, get(t, s, key))
			}
		}
		for _, key := range append([]string{function, "programs/a/own"}, sandboxKeys...) {
			put(t, s, key, password)
		}
		require.NotContains(t, get(t, o.Records, function), password)
		check(true, "b could not read it")
		setB("0.3.0", "lost")
		check(true, "b may only be restarting")
		setB("0.4.0", "ready")
		check(false, "b is upgraded")
		require.Equal(t, password, get(t, o.Records, "programs/a/own"))

		setB("0.3.0", "ready")
		put(t, o.Records, sandboxKeys[0], password)
		require.NoError(t, s.Settle(t.Context()))
		require.Equal(t, password, get(t, o.Records, sandboxKeys[0]), "an old node that joins later keeps its sandboxes")
		setB("0.4.0", "ready")
		require.NoError(t, s.Settle(t.Context()))
		check(false, "a backup encrypts what that node has left")
	})
}

func TestEncryptionKeepsTheRetentionOfSandboxes(t *testing.T) {
	const never = 0
	for value, days := range map[string]int{ // virtual time begins on 2000-01-01
		`{"state":"paused","since":"2000-01-01T00:00:00Z","expires":"2000-01-03T00:00:00Z"}`:  2,
		`{"state":"paused","since":"1999-01-01T00:00:00Z","expires":"1999-01-04T00:00:00Z"}`:  3,
		`{"state":"running","since":"2000-01-01T00:00:00Z","expires":"2000-01-03T00:00:00Z"}`: never,
		`{"state":"standby","since":"2000-01-01T00:00:00Z"}`:                                  never,
		`{"expires":"2000-01-05T00:00:00Z"}`:                                                  4,
	} {
		synctest.Test(t, func(t *testing.T) {
			o := nodeOf(t)
			put(t, o.Records, sandboxKeys[0], value)
			written := &ttlRecorder{Store: o.Records}
			o.Records = written
			require.Equal(t, value, get(t, open(t, o), sandboxKeys[0]))
			require.Equal(t, time.Duration(days)*24*time.Hour, written.last, value)
		})
	}
}

// ttlRecorder remembers the TTL of the last write.
type ttlRecorder struct {
	durable.Store
	last time.Duration
}

func (r *ttlRecorder) Apply(ctx context.Context, t durable.Txn) (durable.Result, error) {
	r.last = t.Do[0].TTL
	return r.Store.Apply(ctx, t)
}

func TestSandboxesNeedTheirToken(t *testing.T) {
	for _, key := range sandboxKeys {
		o := nodeOf(t)
		put(t, open(t, o), key, password)
		o = elsewhere(t, o, "another")
		require.ErrorIs(t, New(o).Open(t.Context()), errToken, key)
		o.Discard = true
		require.Empty(t, get(t, open(t, o), key))
	}
}
