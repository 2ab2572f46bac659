package sandboxes

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable/engine"
)

func TestWhenAStoppedSandboxExpires(t *testing.T) {
	now, never := time.Unix(1e9, 0), time.Time{}
	in := func(hours int) time.Time { return now.Add(time.Duration(hours) * time.Hour) }
	for name, c := range map[string]struct {
		state           string
		idle, retention time.Duration
		promised, want  time.Time
	}{
		"after the retention":               {Paused, time.Hour, 5 * time.Hour, never, in(5)},
		"its idle timeout comes first":      {Standby, time.Hour, 5 * time.Hour, never, in(6)},
		"no earlier than a pause has asked": {Failed, time.Hour, 5 * time.Hour, in(100), in(100)},
		"never without an idle timeout":     {Standby, 0, 5 * time.Hour, in(-1), never},
		"never without a retention":         {Paused, time.Hour, 0, in(1), never},
	} {
		r := record{Spec: Spec{IdleTimeout: c.idle}, Expires: c.promised}
		r.stop(c.state, "", now, c.retention)
		require.Equal(t, c.want, r.Expires, name)
	}
}

func TestOptionsAreComparedWithoutTheDigestUnlessTheyNameOne(t *testing.T) {
	for _, r := range []record{{Spec: Spec{Image: "a"}, Digest: "1"}, {Spec: Spec{Image: "a@1"}}} {
		for image, same := range map[string]bool{"a": true, "a@1": true, "a@2": false, "b": false} {
			require.Equal(t, same, r.sameOptions(Spec{Image: image}), image)
		}
		require.False(t, r.sameOptions(Spec{Image: "a", Memory: 1}))
	}
}

func TestOnlyAnotherValueIsAConcurrentChange(t *testing.T) {
	ctx, records := t.Context(), engine.NewMemory()
	require.NoError(t, records.Open(ctx))
	defer records.Close(ctx)
	s := Service{all: &Sandboxes{}, tenant: "shop"}
	s.all.opt.Records = records
	first := &record{Tenant: "shop", ID: "box", State: Running}
	require.NoError(t, s.write(ctx, first))
	second, err := s.read(ctx, "box")
	require.NoError(t, err)
	require.NoError(t, s.write(ctx, first)) // the same value, as after its encryption

	second.State = Paused
	require.NoError(t, s.write(ctx, second))
	require.ErrorIs(t, s.write(ctx, first), errChanged)
}
