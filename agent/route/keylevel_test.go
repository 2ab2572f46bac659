package route_test

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/config"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store/secondlevel"
)

// on has the next daemon of a new node keep values in a directory that all nodes share.
func on(t *testing.T, level secondlevel.Level) *keyClient {
	n := newNode(t, cores(1))
	n.second = level
	n.crash()
	return n.keyClient()
}

func TestValuesOutliveAllMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		level, err := secondlevel.New(secondlevel.Options{Config: config.SecondLevel{Dir: t.TempDir()}, ID: "cluster"})
		require.NoError(t, err)
		require.NoError(t, level.Open(t.Context()))
		t.Cleanup(func() { require.NoError(t, level.Close(t.Context())) })
		a := on(t, level)
		through := wire.KeySet{Mode: yr.WriteThrough}
		head := a.answered(a.bind(through, "small", wire.Value{Data: []byte("value")}))
		require.Zero(t, head.Code, "%s", head.Text)
		a.setLarge(through, "large", mib)
		a.set("forgotten", "only in memory")

		b := on(t, level) // another machine, that knows nothing
		for range 2 {
			require.Equal(t, "value", string(b.read("small").v.Data))
			b.readsLarge("large", a.contents["large"], mib)
		}
		require.Equal(t, yr.ObjectNotFound, b.read("forgotten").v.Code)
		_, exist := b.names(wire.KeyExist, 0, "large")
		require.Equal(t, uint64(mib), exist[0].Number)

		b.names(wire.KeyDelete, 0, "small", "large")
		c := on(t, level)
		require.Equal(t, yr.ObjectNotFound, c.read("small").v.Code)
		require.Equal(t, yr.ObjectNotFound, c.read("large").v.Code)
	})
}

// stalledLevel is a second level that never finishes saving a value.
type stalledLevel struct{ secondlevel.Level }

func (stalledLevel) Put(ctx context.Context, _ secondlevel.Key, _ secondlevel.Meta, _ io.ReaderAt) error {
	<-ctx.Done()
	return ctx.Err()
}

// lateLevel is a second level that saves values with bytes only when released, and never tells their node.
type lateLevel struct {
	secondlevel.Level
	release chan struct{}
}

func (l lateLevel) Put(ctx context.Context, k secondlevel.Key, m secondlevel.Meta, value io.ReaderAt) error {
	if m.Size == 0 {
		return l.Level.Put(ctx, k, m, value)
	}
	<-l.release
	if err := l.Level.Put(ctx, k, m, value); err != nil {
		return err
	}
	return stalledLevel{}.Put(ctx, k, m, value)
}

func TestADeletedKeyStaysDeletedInADirectoryAfterALateSave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		level, err := secondlevel.New(secondlevel.Options{Config: config.SecondLevel{Dir: t.TempDir()}, ID: "cluster"})
		require.NoError(t, err)
		require.NoError(t, level.Open(t.Context()))
		t.Cleanup(func() { require.NoError(t, level.Close(t.Context())) })
		late := lateLevel{level, make(chan struct{})}
		a := on(t, late)
		a.setLarge(wire.KeySet{Mode: yr.WriteBack}, "large", mib)
		a.names(wire.KeyDelete, 0, "large")
		close(late.release)
		synctest.Wait()
		require.Equal(t, yr.ObjectNotFound, on(t, level).read("large").v.Code)
	})
}

func TestTheNextDaemonFinishesALargeWriteBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		level, err := secondlevel.New(secondlevel.Options{Config: config.SecondLevel{Dir: t.TempDir()}, ID: "cluster"})
		require.NoError(t, err)
		require.NoError(t, level.Open(t.Context()))
		t.Cleanup(func() { require.NoError(t, level.Close(t.Context())) })
		n := newNode(t, cores(1))
		n.second = stalledLevel{level}
		n.crash()
		a := n.keyClient()
		a.setLarge(wire.KeySet{Mode: yr.WriteBack}, "large", mib)
		n.second = level
		n.crash()
		time.Sleep(10 * time.Second)
		on(t, level).readsLarge("large", a.contents["large"], mib)
	})
}
