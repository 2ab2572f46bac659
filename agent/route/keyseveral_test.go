package route_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

func TestKeysOfSeveralNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(1), cores(1))
		l.withKeys()
		var clients []*keyClient
		for _, n := range nodes {
			clients = append(clients, n.keyClient())
		}
		for i := range 60 {
			clients[i%3].set(fmt.Sprint("k", i), fmt.Sprint("v", i))
		}
		for i := range 60 {
			for _, c := range clients {
				require.Equal(t, fmt.Sprint("v", i), string(c.read(fmt.Sprint("k", i)).v.Data))
			}
		}
	})
}

func TestLargeValuesComeToWhoReadsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(1), cores(1))
		l.withKeys()
		a, b, c := nodes[0].keyClient(), nodes[1].keyClient(), nodes[2].keyClient()
		for i := range 9 {
			key := fmt.Sprint("k", i)
			a.setLarge(wire.KeySet{}, key, mib)
			for range 2 {
				b.readsLarge(key, a.contents[key], mib)
				c.readsLarge(key, a.contents[key], mib)
			}
		}
		require.Equal(t, uint64(9*mib), nodes[1].router.Counters()["fetched_bytes_total"], "bytes come once to a node")

		stat := c.question(&wirepb.KeyAsk{Ask: &wirepb.KeyAsk_Stat{Stat: &wirepb.KeyStats{Keys: [][]byte{[]byte("k0"), []byte("k1"), []byte("k2"), []byte("k3")}}}})
		homes := map[string]bool{}
		for _, k := range stat.GetKeys() {
			require.Equal(t, "a", k.GetKeeper())
			homes[k.GetHome()] = true
		}
		require.Greater(t, len(homes), 1)

		first := a.contents["k0"]
		f := b.read("k0")
		a.setLarge(wire.KeySet{}, "k0", 2*mib)
		c.readsLarge("k0", a.contents["k0"], 2*mib)
		b.readsLarge("k0", a.contents["k0"], 2*mib)
		got, err := nodes[1].store.Read(f.v.Place)
		require.NoError(t, err)
		require.Equal(t, content(first, mib), got, "who reads a value keeps it")
		b.release(f.id)

		for i := range 9 {
			c.names(wire.KeyDelete, 0, fmt.Sprint("k", i))
		}
		for _, n := range nodes {
			require.Eventually(t, func() bool { return n.store.Stats().Live == 0 }, 10*time.Second, 5*time.Millisecond, "node %s has %+v", n.name, n.store.Stats())
		}
	})
}

func TestKeysOutliveTheirHome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(1), cores(1))
		l.withKeys()
		a, b := nodes[0].keyClient(), nodes[1].keyClient()
		for i := range 30 {
			a.set(fmt.Sprint("small", i), fmt.Sprint("v", i))
		}
		a.setLarge(wire.KeySet{}, "large", mib)
		c := nodes[2].keyClient()
		c.setLarge(wire.KeySet{}, "lost", mib)
		l.kill(nodes[2])
		l.seated()
		for i := range 30 {
			require.Equal(t, fmt.Sprint("v", i), string(b.read(fmt.Sprint("small", i)).v.Data))
		}
		b.readsLarge("large", a.contents["large"], mib)
		require.Equal(t, yr.ObjectNotFound, b.read("lost").v.Code, "its only bytes were on the lost node")
		b.set("lost", "new")
		require.Equal(t, "new", string(a.read("lost").v.Data))
	})
}

func TestKeysGoOnWhenADaemonIsRestarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(1), cores(1))
		l.withKeys()
		a := nodes[0].keyClient()
		for round := range 3 {
			for i := range 60 {
				a.set(fmt.Sprint("k", i), fmt.Sprint(round))
			}
			var asked []uint64
			for i := range 3000 { // not all of them are answered before the crash
				asked = append(asked, a.bind(wire.KeySet{}, fmt.Sprint("k", i%60), wire.Value{Data: fmt.Append(nil, i)}))
			}
			nodes[1+round%2].crash()
			l.seats.again()
			for _, corr := range asked {
				a.answered(corr)
			}
			for i := range 60 {
				a.set(fmt.Sprint("k", i), fmt.Sprint("again", round))
			}
			l.seated()
			b := nodes[1+round%2].keyClient()
			for i := range 60 {
				require.Equal(t, fmt.Sprint("again", round), string(b.read(fmt.Sprint("k", i)).v.Data))
			}
		}
	})
}

func TestWritesUnderWayAreAnsweredWhenANodeIsLost(t *testing.T) {
	for _, first := range []string{"the slot map", "the death"} {
		t.Run("who hears of "+first+" first", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, nodes := newLab(t, cores(1), cores(1), cores(1))
				l.withKeys()
				a, b := nodes[0].keyClient(), nodes[1].keyClient()
				var asked []uint64
				ask := func() {
					for i := range 1000 {
						key := fmt.Sprint("k", i%60)
						b.ask(0, key, key, key) // which lends it to that node
						asked = append(asked, a.bind(wire.KeySet{Consistency: yr.Causal}, key, wire.Value{Data: fmt.Append(nil, i)}))
					}
				}
				ask()
				l.silence(nodes[2])
				ask()
				a.settle()
				if first == "the slot map" {
					l.unseat(nodes[2])
					l.seated()
				}
				l.kill(nodes[2])
				ask()
				for _, corr := range asked {
					a.answered(corr)
				}
				l.seated()
			})
		})
	}
}

func TestANodeThatLeavesTakesNoValueWithIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(1), cores(1))
		l.withKeys()
		a, b, c := nodes[0].keyClient(), nodes[1].keyClient(), nodes[2].keyClient()
		for i := range 20 {
			c.set(fmt.Sprint("small", i), fmt.Sprint("v", i))
			c.setLarge(wire.KeySet{}, fmt.Sprint("large", i), mib/4)
		}
		require.True(t, nodes[1].router.Load().Empty)
		l.drain(nodes[2])
		require.Eventually(t, func() bool { return nodes[2].router.Load().Empty }, 20*time.Second, 5*time.Millisecond, "clients of keys do not hold a node")
		l.kill(nodes[2])
		l.seated()
		for i := range 20 {
			require.Equal(t, fmt.Sprint("v", i), string(a.read(fmt.Sprint("small", i)).v.Data))
			key := fmt.Sprint("large", i)
			a.readsLarge(key, c.contents[key], mib/4)
			b.readsLarge(key, c.contents[key], mib/4)
		}
	})
}
