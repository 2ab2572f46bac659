package session

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestATrimmedRollKeepsItsOffsetsAndFreesItsSpace(t *testing.T) {
	dir := t.TempDir()
	keep := func(e RollEntry) bool { return slices.Contains([]int{0, 1, 777, 1999}, e.PID) }
	var kept []RollEntry
	var offset int64
	for pid := range 3000 {
		e := RollEntry{Worker: fmt.Sprintf("%0400d", pid), PID: pid}
		require.NoError(t, AddToRoll(dir, "job", e))
		fresh, next, err := ReadRoll(dir, "job", offset)
		require.NoError(t, err)
		require.Equal(t, []RollEntry{e}, fresh)
		offset = next
		if keep(e) {
			kept = append(kept, e)
		}
		if pid%3 == 2 { // less than a block at a time
			err = TrimRoll(dir, "job", keep)
		}
		if errors.Is(err, errors.ErrUnsupported) {
			t.Skip("this file system has no holes")
		}
		require.NoError(t, err)
	}
	all, end, err := ReadRoll(dir, "job", 0)
	require.NoError(t, err)
	require.Equal(t, kept, all)
	require.Equal(t, offset, end)
	var file unix.Stat_t
	require.NoError(t, unix.Stat(Roll(dir, "job"), &file))
	require.Less(t, file.Blocks*512, file.Size/2)
}
