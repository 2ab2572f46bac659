package ownerfs

import (
	"math"
	"testing"

	"github.com/hanwen/go-fuse/v2/fuse"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func read(start, end uint64) fuse.FileLock {
	return fuse.FileLock{Start: start, End: end, Typ: unix.F_RDLCK}
}
func write(start, end uint64) fuse.FileLock {
	return fuse.FileLock{Start: start, End: end, Typ: unix.F_WRLCK}
}

func TestRangesAreMergedAndSplit(t *testing.T) {
	const last = math.MaxInt64
	for name, row := range map[string]struct {
		before, after lockRanges
		request       fuse.FileLock
	}{
		"neighbors of one kind": {lockRanges{read(0, 1), read(4, 5)}, lockRanges{read(0, 5)}, read(2, 3)},
		"another kind inside":   {lockRanges{read(0, last)}, lockRanges{read(0, 1), write(2, 3), read(4, last)}, write(2, 3)},
		"a part is released":    {lockRanges{write(0, 5)}, lockRanges{write(0, 2)}, fuse.FileLock{Start: 3, End: last, Typ: unix.F_UNLCK}},
	} {
		require.ElementsMatch(t, row.after, row.before.with(row.request), name)
	}
}

func TestOnlyTheRequestThatClosesACycleIsRefused(t *testing.T) {
	var waits lockWaits
	first := &lockTable{owners: map[uint64]lockOwner{1: {held: lockRanges{write(0, 0)}}, 2: {held: lockRanges{read(1, 1)}}}}
	second := &lockTable{owners: map[uint64]lockOwner{3: {held: lockRanges{write(0, 0)}}}}
	ofFirstOwner := &lockWait{first, 1, write(1, 1)}
	require.True(t, waits.add(ofFirstOwner))
	require.True(t, waits.add(&lockWait{second, 2, read(0, 0)}))
	require.True(t, waits.add(&lockWait{first, 4, read(0, 0)}), "it only waits for the others")
	require.False(t, waits.add(&lockWait{first, 3, read(0, 0)}))
	require.True(t, waits.add(ofFirstOwner), "the refused request does not wait")

	delete(first.owners, 2)
	require.True(t, waits.add(&lockWait{first, 3, read(0, 0)}), "the first owner is about to get its lock")
}
