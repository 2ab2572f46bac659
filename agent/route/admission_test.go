package route_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// awaitLease asks for a slab as today's SDKs do, and returns the last response.
func (d *reader) awaitLease(size uint64, forResult bool) *wirepb.Lease {
	d.t.Helper()
	for began := time.Now(); ; {
		d.corr++
		corr, waited := d.corr, uint32(time.Since(began).Milliseconds()) //nolint:gosec // seconds
		request := &wirepb.LeaseRequest{Size: size, Wish: size, WaitMs: 60_000, WaitedMs: waited, ForResult: forResult}
		d.send(wire.AppendMessage(nil, wire.Lease, corr, request))
		d.wait("LEASED", func() bool { return d.leased[corr] != nil })
		if l := d.leased[corr]; !l.GetAgain() {
			return l
		}
	}
}

// fillWith puts objects that take seven eighths of the node's memory.
func (d *reader) fillWith(size int) (ids []yr.ID) {
	for range 56 * mib / size {
		ids = append(ids, d.put(size))
	}
	return ids
}

func filesOf(n *node) uint64 { return n.router.Counters()["file_backed_bytes_total"] }

func TestALeaseWaitsWhileObjectsAreSpilled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		d := n.reader()
		ids := d.fillWith(4 * mib)
		require.Zero(t, d.awaitLease(60*mib, false).GetStatus().GetCode())
		require.Zero(t, filesOf(n))
		d.release(ids...)
	})
}

func TestAFileStandsInForTheMemoryOfASilentProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		paused, other := n.reader(), n.reader()
		paused.silent = true
		ids := paused.fillWith(4 * mib)
		require.Zero(t, other.awaitLease(60*mib, false).GetStatus().GetCode())
		require.EqualValues(t, 60*mib, filesOf(n))
		paused.release(ids...)
	})
}

func TestANodeThatIsFullOfViewsRefusesAWriteAndTakesAResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		d := n.reader()
		var ids []yr.ID
		for range 14 {
			ids = append(ids, d.put(4*mib))
			d.views[ids[len(ids)-1]] = true
		}
		refusal := d.awaitLease(16*mib, false)
		require.Equal(t, yr.StoreFull, yr.Code(refusal.GetStatus().GetCode()))
		require.True(t, refusal.GetFinal())
		require.Zero(t, d.awaitLease(16*mib, true).GetStatus().GetCode())

		began := time.Now()
		require.Contains(t, d.awaitLease(65*mib, true).GetStatus().GetMessage(), "can never fit")
		require.Zero(t, time.Since(began))
		d.release(ids...)
	})
}
