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

func TestALargeWriteWhoseAnswerWasLostInACrashMayComeAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		a := knowsKeys(n.readerAs(yr.RoleDriver))
		p := a.setLarge(wire.KeySet{}, "large", 8192)
		n.crash()

		const corr = 1000
		again, at := wire.AppendKeySet(nil, corr, &wire.KeySet{N: 1, Timeout: 5000})
		again = wire.AppendKeyWrite(again, []byte("large"), &wire.Value{Kind: wire.Placed, Place: p}, 0, nil)
		a.resume([]*wirepb.Lease{{Segment: p.Segment, Generation: p.Generation}}, wire.EndKeys(again, at))
		require.Zero(t, a.answered(corr).Code)
		a.readsLarge("large", a.contents["large"], 8192)
		require.Eventually(t, func() bool { return n.store.Stats().Live == 8192 }, 30*time.Second, time.Millisecond, "it is there once")
	})
}
