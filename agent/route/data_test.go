package route_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
)

// On the real clock: virtual time stands still while the router's own goroutine waits for its lock.
func TestSmallKeysAndStreamsDoNotWaitForTheRouter(t *testing.T) {
	n := newNode(t, cores(1))
	d, c := n.keyClient(), n.client()
	producer, consumer := produce(t, c, "s", datasystem.StreamOptions{}), subscribe(t, c, "s", "all")
	use := func() {
		d.set("key", "value")
		require.Equal(t, "value", string(d.read("key").v.Data))
		require.NoError(t, producer.Send(t.Context(), []byte("element")))
		require.NoError(t, producer.Flush(t.Context()))
		require.Equal(t, []string{"element"}, receive(t, consumer, 1))
	}
	use() // to map memory, a session has to prove itself to the router
	defer n.current().Hold()()
	use()
}

func TestFramesForBothOwnersTakeEffectInTheirOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newNode(t, cores(1)).keyClient()
		var frames []byte
		var want, got []uint64
		for corr := uint64(1); corr < 100; corr++ {
			if want = append(want, corr); corr%3 == 0 {
				frames = wire.AppendEmpty(frames, wire.Ping, corr)
				continue
			}
			get, at := wire.AppendKeyGet(frames, 0, corr, 0, 1)
			frames = wire.EndKeys(wire.AppendKey(get, []byte("key")), at)
		}
		d.send(frames)
		for range want {
			h, _, err := d.next(20 * time.Second)
			require.NoError(t, err)
			got = append(got, h.Corr)
		}
		require.Equal(t, want, got)
	})
}

// BenchmarkKeysBesideCalls reads a key while another session keeps the router busy. -mutexprofile shows who waits for whom.
func BenchmarkKeysBesideCalls(b *testing.B) {
	n := newNode(b, cores(1))
	d, caller := n.keyClient(), n.driver(&wirepb.Hello{})
	d.set("key", "value")
	f := caller.define(&wirepb.Options{Cpu: 1000})
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		ids := make([]yr.ID, 1000)
		for {
			var frames []byte
			for i := range ids {
				ids[i] = caller.id()
				frames = wire.AppendCall(frames, 0, &wire.Call{ID: ids[i], Target: f, Returns: 1, Args: []byte("echo 1")})
			}
			caller.send(frames)
			caller.result(ids[len(ids)-1])
			clear(caller.results)
			caller.send(wire.AppendIDs(nil, wire.Release, 0, ids))
			select {
			case <-stop:
				return
			default:
			}
		}
	}()
	for b.Loop() {
		d.read("key")
	}
	close(stop)
	<-stopped
}
