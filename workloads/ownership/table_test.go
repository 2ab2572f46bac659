package ownership_test

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/test/inprocess"
	"yr/workloads/ownership"
)

func TestAfterAHandoverNoNodeNamesTheOldOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		records := durable.NewMemory()
		require.NoError(t, records.Open(ctx))
		defer records.Close(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()

		listeners := map[string]*inprocess.Listener{"old": inprocess.Listen(), "new": inprocess.Listen(), "caller": inprocess.Listen()}
		tables := map[string]*ownership.Table[string]{}
		for name, listener := range listeners {
			m := ownership.New(ownership.Options{Node: yr.Node(name), Address: name, Records: records, Nodes: func(context.Context) ([]yr.NodeView, error) {
				return []yr.NodeView{{ID: "new", Address: "new", State: "ready"}}, nil
			}})
			require.NoError(t, m.Open(ctx))
			defer m.Close(t.Context())
			table := ownership.NewTable(m, ownership.TableOptions[string]{
				Prefix: "owners/", Name: strings.Clone, Pinned: func(key string) bool { return key == "pinned" }, OnAcquired: func() {},
				Network: ownership.Network{Listener: listener, Dial: func(ctx context.Context, address string) (net.Conn, error) {
					return listeners[strings.Split(address, ":")[0]].Dial(ctx)
				}},
			})
			tables[name] = table
			running.Go(func() { table.Run(ctx) })
		}
		for _, name := range []string{"old", "caller"} {
			require.EqualValues(t, "old", tables[name].Lookup("queue", time.Now()).Node)
			require.EqualValues(t, "old", tables[name].Lookup("pinned", time.Now()).Node)
		}

		tables["old"].HandOverAll(ctx)
		for name, table := range tables {
			require.EqualValues(t, "new", table.Lookup("queue", time.Now()).Node, name)
			require.EqualValues(t, "old", table.Lookup("pinned", time.Now()).Node, name)
		}
	})
}
