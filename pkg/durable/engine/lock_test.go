package engine

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCloseUnlocksTheDirectoryAlthoughAForkedChildHasItsDescriptor(t *testing.T) {
	dir := t.TempDir()
	g := New(Options{Dir: dir, Node: "a", Bootstrap: true})
	require.NoError(t, g.Open(t.Context()))
	inherited, err := syscall.Dup(int(g.lock.Fd()))
	require.NoError(t, err)
	defer syscall.Close(inherited)
	require.NoError(t, g.Close(t.Context()))
	lock, err := lockDir(dir)
	require.NoError(t, err)
	require.NoError(t, lock.Close())
}
