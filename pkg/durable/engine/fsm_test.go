package engine

import (
	"sync"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
)

// A voter whose log has failed does not wait for Raft to shut down, so Raft may still apply entries during Close.
func TestEntriesThatArriveWhileTheTablesCloseAreRefused(t *testing.T) {
	g := openLone(t, Options{})
	g.stop()
	data := appendEntry(nil, &entry{ops: []op{{kind: opExpire}}})
	applied, refused := make(chan struct{}), make(chan error)
	go func() {
		noteApplied := sync.OnceFunc(func() { close(applied) })
		for index := g.fsm.m.index.Load() + 1; ; index++ {
			err, failed := g.fsm.Apply(&raft.Log{Index: index, Term: 1, Data: data}).(error)
			noteApplied()
			if failed {
				refused <- err
				return
			}
		}
	}()
	<-applied
	require.NoError(t, g.Close(t.Context()))
	require.ErrorIs(t, <-refused, durable.ErrClosed)
}
