package store

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestPagesAreTheDaemonsOwn(t *testing.T) {
	x := open(t, Options{Capacity: 8 * mib})
	p, err := x.Pages("table", 3*mib)
	require.NoError(t, err)
	require.Len(t, p.Bytes, 3*mib)
	require.EqualValues(t, 3*mib, x.Stats().Leased, "they count in full")
	_, err = x.Pages("table", 6*mib)
	code(t, yr.StoreFull, err)
	require.NoError(t, x.Check())

	l := p.g.lease()
	_, err = x.File(l.Segment, l.Generation, false, alice)
	code(t, yr.Unauthorized, err)
	code(t, yr.ObjectNotFound, x.Announce(yr.Place{Segment: l.Segment, Generation: l.Generation, Length: 1}))
	require.Error(t, x.Relet(alice, l.Segment, l.Generation))

	p.Free()
	p.Free()
	x.tick()
	require.Zero(t, x.pages(), "no session gets to see what was in them")
	require.Zero(t, x.Stats().Segments)
}

func TestAReturnedSlabDoesNotUseUpTheExcessOfEssentialPages(t *testing.T) {
	x := open(t, Options{Capacity: 8 * mib})
	_, err := x.Pages("table", 6*mib)
	require.NoError(t, err)
	slab, err := x.Lease("", alice, 2*mib, 0)
	require.NoError(t, err)
	_, err = x.EssentialPages("table", 2*mib, 2*mib)
	require.NoError(t, err)
	require.NoError(t, x.Return(alice, slab.Segment, slab.Generation))
	require.Positive(t, x.Stats().Warm)

	_, err = x.EssentialPages("table", 2*mib, 2*mib)
	require.NoError(t, err)
	require.NoError(t, x.Check())
	_, err = x.EssentialPages("table", mib, 2*mib)
	code(t, yr.StoreFull, err)
}

func TestPagesAreFoundAgainByTheirPurpose(t *testing.T) {
	kept := parent{}
	before := New(Options{Capacity: 64 * mib, Keep: kept.keep, Drop: kept.drop})
	for _, purpose := range []string{"table", "table", "old-table"} {
		p, err := before.Pages(purpose, mib)
		require.NoError(t, err)
		copy(p.Bytes, purpose)
	}
	require.NoError(t, before.Close(context.Background()))

	y := open(t, Options{Capacity: 64 * mib, Drop: func(name string) { delete(kept, name) }})
	for name, f := range kept {
		require.NoError(t, y.Adopt(name, f))
	}
	for _, want := range []int{2, 0} {
		found, err := y.Inherited("table")
		require.NoError(t, err)
		require.Len(t, found, want)
		for _, p := range found {
			require.Equal(t, "table", string(p.Bytes[:5]))
		}
	}
	require.NoError(t, y.Check())
	y.EndRecovery()
	y.tick()
	require.Len(t, kept, 2, "nobody asked for the old table")
}
