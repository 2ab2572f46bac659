package sandboxes

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	core "yr/pkg/yr"
	"yr/workloads/sandboxes/chunks"
)

// withoutNodes returns a service whose sandboxes' nodes are all down.
func withoutNodes(t *testing.T) Service {
	records := engine.NewMemory()
	require.NoError(t, records.Open(t.Context()))
	t.Cleanup(func() { _ = records.Close(context.Background()) })
	all := &Sandboxes{ctx: t.Context()}
	all.opt.Node, all.opt.Records = "here", records
	all.opt.Nodes = func(context.Context) ([]core.NodeView, error) { return nil, nil }
	return all.For("default", nil)
}

func TestHandlesChangeDuringAnOperationAndTheLastOneDeletes(t *testing.T) {
	ctx, s := t.Context(), withoutNodes(t)
	r := &record{Tenant: s.tenant, ID: "box", State: Running, Handles: []string{"first"}}
	require.NoError(t, s.write(ctx, r))
	holding, err := s.Hold(ctx, "box", "second")
	require.NoError(t, err)
	require.True(t, holding.Held)
	for _, handle := range []string{"first", "first", "unknown"} {
		require.NoError(t, s.Release(ctx, "box", handle))
	}
	r.State = Standby
	require.NoError(t, s.write(ctx, r))
	require.Equal(t, []string{"second"}, r.Handles)
	require.NoError(t, s.Release(ctx, "box", "second"))
	require.ErrorIs(t, s.write(ctx, r), errChanged)
	_, err = s.Hold(ctx, "box", "third")
	require.ErrorIs(t, err, core.InstanceNotFound)
}

func TestASandboxWithTooManyHandlesStays(t *testing.T) {
	r := record{Handles: []string{"first"}}
	for i := range 1000 {
		require.True(t, r.addHandle(fmt.Sprint(i)))
	}
	require.False(t, r.addHandle("later"))
	require.Empty(t, r.Handles)
}

func TestOnlyUnusedCopiesAndImagesAreCollected(t *testing.T) {
	ctx, s := t.Context(), withoutNodes(t)
	kept, expired := NewID("", "kept", ""), NewID("", "expired", "")
	for _, name := range []string{kept, expired, "sha256:1", "sha256:2", "sha256:3"} {
		w, err := s.set(name).Begin(ctx)
		require.NoError(t, err)
		_, err = w.Store(ctx, strings.NewReader("files"), 100)
		require.NoError(t, err)
	}
	require.NoError(t, s.write(ctx, &record{Tenant: s.tenant, ID: kept, Digest: "sha256:1"}))
	_, err := durable.Put(ctx, s.all.opt.Records, "programs/default/yr.sandbox/snapshots/a", []byte(`{"spec": {"image": "a@sha256:2"}}`))
	require.NoError(t, err)
	require.NoError(t, s.all.collect(ctx))
	left, err := chunks.Sets(ctx, s.all.opt.Records)
	require.NoError(t, err)
	require.Equal(t, []chunks.Set{s.set(kept), s.set("sha256:1"), s.set("sha256:2")}, left)
}

func TestAHandleDoesNotEndASandboxThatAnOutageHasKeptBeyondItsExpiry(t *testing.T) {
	ctx, s := t.Context(), withoutNodes(t)
	stored := `{"tenant": "default", "id": "box", "state": "paused", "handles": ["a"],
		"since": "2020-01-01T00:00:00Z", "expires": "2020-01-08T00:00:00Z"}`
	_, err := durable.Put(ctx, s.all.opt.Records, "sandboxes/default/box", []byte(stored))
	require.NoError(t, err)
	_, err = s.Hold(ctx, "box", "b")
	require.NoError(t, err)
	r, err := s.read(ctx, "box")
	require.NoError(t, err)
	require.Greater(t, time.Until(r.Expires), 6*24*time.Hour)
}
