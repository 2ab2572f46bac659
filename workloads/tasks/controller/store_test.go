package controller

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
)

func TestTheNextTransactionIsPreparedDuringACommit(t *testing.T) {
	records := engine.NewMemory()
	require.NoError(t, records.Open(t.Context()))
	t.Cleanup(func() { require.NoError(t, records.Close(context.Background())) })
	ctx, stop := context.WithCancelCause(t.Context())
	defer stop(nil)
	s := newStore(ctx, stop, records, durable.Condition{Key: "fence"})
	var confirmed []string
	confirm := func(name string) {
		s.afterCommit(func() { confirmed = append(confirmed, name) })
		s.beginCommit()
	}

	s.put("k/a", encode(1))
	s.put("k/b", encode(2))
	confirm("first") // stays in flight, because writeLoop has not started
	var a int
	require.True(t, s.get("k/a", &a))
	require.Equal(t, 1, a)
	confirm("read")
	s.remove("k/b")
	require.False(t, s.exists("k/b"))
	confirm("second")
	require.Empty(t, confirmed)

	go s.writeLoop()
	defer close(s.toApply)
	require.Len(t, s.page("k/", "", 0).Records, 1)
	require.Equal(t, []string{"first", "read", "second"}, confirmed)
}
