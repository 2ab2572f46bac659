package secrets

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
)

var sandboxKeys = []string{
	"sandboxes/a/sb-1", "programs/a/yr.sandbox/snapshots/1", "programs/a-b/yr.sandbox/snapshots/1",
	"programs/b/yr.sandbox/paused/sb-1",
}

func TestAMasterEncryptsTheSandboxesOf030(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := nodeOf(t)
		o.Master = true
		put(t, o.Records, doneRecord, "")
		for _, key := range append([]string{"programs/a/own"}, sandboxKeys...) {
			put(t, o.Records, key, password)
		}
		s := New(o)
		require.NoError(t, s.Open(t.Context()))
		defer s.Close(t.Context())
		time.Sleep(time.Minute) // virtual
		for _, key := range sandboxKeys {
			require.NotContains(t, get(t, o.Records, key), password, key)
			require.Equal(t, password, get(t, s, key))
		}
		require.Equal(t, password, get(t, o.Records, "programs/a/own"))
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
