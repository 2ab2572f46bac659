package route_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/stream"
)

// untilEmpty waits for the end of a node's drain, while programs let go of what they are asked to.
func (n *node) untilEmpty(programs ...*reader) {
	n.t.Helper()
	for until := time.Now().Add(20 * time.Second); !n.current().Load().Empty; time.Sleep(time.Millisecond) {
		require.True(n.t, time.Now().Before(until), "still there: %v", n.current().DrainBlockers())
		for _, d := range programs {
			d.pause()
		}
	}
}

func TestSpilledResultsLeaveADrainedNodeForAFullOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(2))
		l.withKeys()
		d := nodes[0].reader()
		f := d.define(&wirepb.Options{Cpu: 2000})
		var ids []yr.ID
		for range 4 {
			id := d.call(f, fmt.Sprint("large ", 8*mib))
			require.NotEmpty(t, d.result(id).v)
			ids = append(ids, id)
		}
		there, junk := nodes[1].readerAs(yr.RoleData), []yr.ID{}
		for range 16 { // both memories are full
			there.put(4 * mib)
			junk = append(junk, d.put(4*mib))
		}
		require.Positive(t, nodes[1].disk.Stats().Blobs)
		l.drain(nodes[1])
		nodes[1].untilEmpty(d, there)
		l.kill(nodes[1])
		for _, id := range ids {
			require.Equal(t, uint64(8*mib), d.get(id).Place.Length)
		}
		d.release(append(ids, junk...)...)
		nodes[0].swept()
	})
}

func TestAStreamMovesWhileItsEndpointsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(1), cores(1))
		l.withKeys()
		first, sender, reader := nodes[0].client(), nodes[1].client(), nodes[2].client()
		small, large := datasystem.StreamOptions{PageSize: 4096, MaxSize: 64 << 10}, datasystem.StreamOptions{MaxSize: 32 << 20}
		for name, o := range map[string]datasystem.StreamOptions{"full": small, "idle": small, "large": large} {
			require.NoError(t, produce(t, first, name, o).Close())
		}
		full, idle, big := subscribe(t, reader, "full", "c"), subscribe(t, reader, "idle", "c"), subscribe(t, reader, "large", "c")

		element := make([]byte, 9<<20)
		element[len(element)-1] = 'z'
		p := produce(t, sender, "large", large)
		require.NoError(t, p.Send(t.Context(), element))
		require.NoError(t, p.Flush(t.Context()))

		var want []string
		for i := range 200 { // three times what the stream holds
			want = append(want, fmt.Sprintf("%01000d", i))
		}
		p, late := produce(t, sender, "full", small), produce(t, sender, "idle", small)
		sent, woken := make(chan error), make(chan []string)
		go func() {
			var err error
			for i := 0; i < len(want) && err == nil; i++ {
				err = p.Send(t.Context(), []byte(want[i]))
			}
			sent <- err
		}()
		go func() { woken <- receive(t, idle, 1) }()
		require.Equal(t, want[:10], receive(t, full, 10))

		l.drain(nodes[0])
		nodes[0].untilEmpty()
		require.Equal(t, want[10:], receive(t, full, len(want)-10))
		require.NoError(t, <-sent)
		l.kill(nodes[0])
		require.NoError(t, late.Send(t.Context(), []byte("late")))
		require.Equal(t, []string{"late"}, <-woken)
		require.True(t, string(element) == receive(t, big, 1)[0])
		_, onSecond := nodes[1].current().Data().Streams(stream.Filter{}, 0)
		_, onThird := nodes[2].current().Data().Streams(stream.Filter{}, 0)
		require.Equal(t, 3, onSecond+onThird)
	})
}

func TestAStreamThatNobodyTakesGoesOnWhereItIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(1))
		l.withKeys()
		require.NoError(t, produce(t, nodes[0].client(), "s", datasystem.StreamOptions{}).Close())
		other := nodes[1].client()
		c, p := subscribe(t, other, "s", "c"), produce(t, other, "s", datasystem.StreamOptions{})
		nodes[1].current().Drain(true, true, false) // the first has not heard of that
		l.drain(nodes[0])
		nodes[0].untilNamed("node b cannot take it")
		require.NoError(t, p.Send(t.Context(), []byte("x")))
		require.Equal(t, []string{"x"}, receive(t, c, 1))
	})
}

// untilNamed waits until one thing holds a node's drain up, for such a reason.
func (n *node) untilNamed(reason string) {
	n.t.Helper()
	require.Eventually(n.t, func() bool {
		left := n.current().DrainBlockers()
		return len(left) == 1 && strings.Contains(left[0].Reason, reason)
	}, 10*time.Second, time.Millisecond)
	require.False(n.t, n.current().Load().Empty)
}

func TestAnInstanceThatSavesAsItEndsMovesOnceItHasShownThatItCan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(2), cores(2))
		l.withKeys()
		d := nodes[0].driver(&wirepb.Hello{})
		in, id := d.create("", &wirepb.Options{Cpu: 2000, RecoverRetryTimes: 1, Ordered: true, GraceMs: -1}, "")
		d.event(id, yr.StateRunning)
		from, to := nodes[1], nodes[2]
		if from.started() == 0 {
			from, to = to, from
		}
		l.drain(from)
		from.untilNamed("has never saved its state")

		held, behind := d.call(in, "hold"), d.call(in, "echo behind")
		from.untilHeld()
		sdk := nodes[0].keyClient()
		require.Zero(t, sdk.answered(sdk.begin(func(corr uint64) ([]byte, int) {
			b, at := wire.AppendKeySet(nil, corr, &wire.KeySet{N: 1, Timeout: 10_000})
			b[5] |= wire.KeyHidden
			return wire.AppendKeyWrite(b, []byte("state/"+id.String()), &wire.Value{Data: []byte("saved")}, 0, nil), at
		})).Code)
		from.release("done")
		from.untilEmpty()
		require.Equal(t, "done", d.result(held).text)
		require.Equal(t, "behind", d.result(behind).text)
		require.Equal(t, "there", d.result(d.call(in, "echo there")).text)
		require.Equal(t, 1, to.started())
	})
}

func TestABusyWorkerOfADrainedNodeIsShownAndEndsAfterItsCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(2))
		l.withKeys()
		d := nodes[0].driver(&wirepb.Hello{})
		held := d.call(d.define(&wirepb.Options{Cpu: 2000}), "hold")
		nodes[1].untilHeld()
		l.drain(nodes[1])
		require.Equal(t, "runs call "+held.String(), nodes[1].current().Instances()[0].Reason)
		require.False(t, nodes[1].current().Load().Empty)
		nodes[1].release("done")
		require.Equal(t, "done", d.result(held).text)
		nodes[1].untilEmpty()
	})
}
