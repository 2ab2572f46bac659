package ownership_test

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/yr"
	"yr/test/inprocess"
	"yr/workloads/ownership"
)

func TestAfterAHandoverNoNodeNamesTheOldOwner(t *testing.T) {
	t.Run("without a drain", func(t *testing.T) { testHandoverAtStop(t, false) })
	t.Run("right after a drain", func(t *testing.T) { testHandoverAtStop(t, true) })
}

func testHandoverAtStop(t *testing.T, drained bool) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		records := engine.NewMemory()
		require.NoError(t, records.Open(ctx))
		defer records.Close(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()

		listeners := map[string]*inprocess.Listener{"old": inprocess.Listen(), "new": inprocess.Listen(), "caller": inprocess.Listen()}
		tables, members := map[string]*ownership.Table[string]{}, map[string]*ownership.Member{}
		for name, listener := range listeners {
			m := ownership.New(ownership.Options{Node: yr.Node(name), Address: name, Records: records, Nodes: func(context.Context) ([]yr.NodeView, error) {
				return []yr.NodeView{{ID: "new", Address: "new", State: yr.NodeReady}}, nil
			}})
			require.NoError(t, m.Open(ctx))
			defer m.Close(t.Context())
			table := ownership.NewTable(m, ownership.TableOptions[string]{
				Prefix: "owners/", Name: strings.Clone, Pinned: func(key string) bool { return key == "pinned" }, OnAcquired: func() {},
				Network: ownership.Network{Listener: listener, Dial: func(ctx context.Context, address string) (net.Conn, error) {
					return listeners[strings.Split(address, ":")[0]].Dial(ctx)
				}},
			})
			tables[name], members[name] = table, m
			running.Go(func() { table.Run(ctx) })
		}
		for _, name := range []string{"old", "caller"} {
			require.EqualValues(t, "old", tables[name].Lookup("queue", time.Now()).Node)
			require.EqualValues(t, "old", tables[name].Lookup("pinned", time.Now()).Node)
		}

		if drained {
			synctest.Wait()
			members["old"].SetDraining(true)
			synctest.Wait()
		}
		tables["old"].HandOverAll(ctx)
		for name, table := range tables {
			require.EqualValues(t, "new", table.Lookup("queue", time.Now()).Node, name)
			require.EqualValues(t, "old", table.Lookup("pinned", time.Now()).Node, name)
		}
	})
}

// observedStore counts the reads of a node, and can fail them or end the node's watch.
type observedStore struct {
	durable.Store
	reads    atomic.Int32
	down     atomic.Bool
	endWatch atomic.Value // context.CancelFunc
}

func (s *observedStore) Get(ctx context.Context, key string) (durable.Record, bool, error) {
	s.reads.Add(1)
	if s.down.Load() {
		return durable.Record{}, false, durable.ErrClosed
	}
	return s.Store.Get(ctx, key)
}

func (s *observedStore) Range(ctx context.Context, from, to string, _ int) (durable.Page, error) {
	s.reads.Add(1)
	if s.down.Load() {
		return durable.Page{}, durable.ErrClosed
	}
	return s.Store.Range(ctx, from, to, 1) // so that two owners take two pages
}

func (s *observedStore) Watch(ctx context.Context, prefix string, after durable.Revision) (<-chan durable.Changes, error) {
	ctx, cancel := context.WithCancel(ctx)
	s.endWatch.Store(cancel)
	return s.Store.Watch(ctx, prefix, after)
}

func TestATableFollowsOwnersWithoutPolling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		records := engine.NewMemory()
		require.NoError(t, records.Open(ctx))
		defer records.Close(t.Context())
		store := &observedStore{Store: records}
		table := ownership.NewTable(ownership.New(ownership.Options{Node: "self", Records: store}), ownership.TableOptions[string]{
			Prefix: "owners/", Name: strings.Clone, Network: ownership.Network{Listener: inprocess.Listen()},
		})
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		running.Go(func() { table.Run(ctx) })
		const round = 1100 * time.Millisecond
		setOwner := func(key, node string) {
			_, err := durable.Put(ctx, records, "owners/"+key, []byte(`{"node":"`+node+`"}`))
			require.NoError(t, err)
			time.Sleep(round)
		}
		lookup := func(key string) string { return string(table.Lookup(key, time.Now()).Node) }

		setOwner("x", "a")
		setOwner("y", "a")
		require.Zero(t, store.reads.Load(), "an unused table reads nothing")
		require.Equal(t, "aa", lookup("x")+lookup("y"))
		time.Sleep(round)
		store.reads.Store(0)
		time.Sleep(10 * round)
		require.Equal(t, "aa", lookup("x")+lookup("y"))
		require.Zero(t, store.reads.Load(), "reads while no owner changes")

		setOwner("x", "b")
		require.Equal(t, "b", lookup("x"))
		require.NoError(t, durable.Delete(ctx, records, "owners/y"))
		time.Sleep(round)
		require.Zero(t, table.Cached("y"))

		store.endWatch.Load().(context.CancelFunc)()
		synctest.Wait()
		setOwner("x", "c")
		require.Equal(t, "c", lookup("x"), "a change between two watches")

		store.down.Store(true)
		require.Equal(t, "self", lookup("z"))
		setOwner("z", "d")
		require.EqualValues(t, "self", table.Cached("z").Node, "the fallback lasts as long as the outage")
		store.down.Store(false)
		time.Sleep(round)
		require.Equal(t, "d", lookup("z"))
	})
}
