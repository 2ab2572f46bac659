package datadir

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"yr/pkg/disk"
	"yr/pkg/yr"
)

var node = fstest.MapFS{
	"node_id":          {Data: []byte("one")},
	"records/log/1":    {Data: make([]byte, 1<<20)},
	"records/log/LOCK": {Data: []byte("another lock")},
	"shared/link":      {Data: []byte("../node_id"), Mode: fs.ModeSymlink},
}

func newMove(t *testing.T) move {
	t.Helper()
	m := move{from: In(t.TempDir()), to: t.TempDir()}
	require.NoError(t, os.CopyFS(m.from, node))
	return m
}

func (m move) settle() error {
	_, err := Migrate(m.from, m.to, func() {})
	return err
}

func mustBeWhole(t *testing.T, dir string) {
	t.Helper()
	for name := range node {
		want, _ := node.ReadFile(name)
		got, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Equal(t, want, got, name)
	}
}

func TestAMoveThatIsCutOff(t *testing.T) {
	const begun, committed, gone, all = 1, 3, 4, 6 // steps
	for done := range all + 1 {
		cutOff := func(t *testing.T) move {
			t.Helper()
			m := newMove(t)
			steps, err := m.steps(func() {})
			require.NoError(t, err)
			require.Len(t, steps, all)
			for _, step := range steps[:done] {
				require.NoError(t, step())
			}
			if done == committed-1 { // the copy had not reached the disk
				require.NoError(t, os.Truncate(m.file("records/log/1"), 7))
				_, err := Lock(m.to)
				require.ErrorContains(t, err, "unfinished copy")
			}
			return m
		}
		t.Run(fmt.Sprintf("after %d steps goes on", done), func(t *testing.T) {
			m := cutOff(t)
			require.NoError(t, m.settle())
			mustBeWhole(t, m.to)
			require.True(t, same(m.from, m.to))
			require.NoDirExists(t, m.from+retired)
			require.NoFileExists(t, m.file(copiedFile))
		})
		if done < begun {
			continue
		}
		t.Run(fmt.Sprintf("after %d steps, and a reboot empties the old place", done), func(t *testing.T) {
			m := cutOff(t)
			require.NoError(t, os.RemoveAll(m.from))
			if done < committed {
				require.ErrorContains(t, m.settle(), "unfinished copy")
				return
			}
			require.NoError(t, m.settle())
			mustBeWhole(t, m.from)
		})
		t.Run(fmt.Sprintf("after %d steps, and an older version writes to the old place", done), func(t *testing.T) {
			m := cutOff(t)
			require.NoError(t, os.CopyFS(m.from, fstest.MapFS{"newer": {}}))
			if err := m.settle(); done == committed || done == gone {
				require.ErrorContains(t, err, "both "+m.from+" and "+m.to)
			} else {
				require.NoError(t, err)
			}
			mustBeWhole(t, m.to)
			require.FileExists(t, filepath.Join(m.from, "newer"))
		})
	}
}

func TestDataInUseIsNotMoved(t *testing.T) {
	m := newMove(t)
	held, err := Lock(m.from)
	require.NoError(t, err)
	defer held.Close()
	require.ErrorIs(t, m.settle(), yr.AlreadyRunning)
	require.NoFileExists(t, m.file("node_id"))
}

func TestDataStaysWhereTheNewPlaceIsTooSmall(t *testing.T) {
	m := newMove(t)
	if err := unix.Mount("small", m.to, "tmpfs", 0, "size=64k"); err != nil {
		t.Skip("cannot mount: ", err)
	}
	defer unix.Unmount(m.to, unix.MNT_DETACH)
	require.ErrorIs(t, m.settle(), ErrUnusable)
	mustBeWhole(t, m.from)
	left, err := contents(m.to)
	require.NoError(t, err)
	require.Empty(t, left)
	require.Contains(t, Risk(m.to), "in memory")
}

func TestAPrefixThatWasMadeToLastKeepsItsData(t *testing.T) {
	m := newMove(t)
	link := filepath.Join(t.TempDir(), "link")
	require.NoError(t, os.Symlink(m.from, link))
	dir, err := Migrate(link, m.to, func() {})
	require.NoError(t, err)
	require.Equal(t, m.from, dir)

	require.NoError(t, os.RemoveAll(m.from))
	_, err = Migrate(link, m.to, func() {})
	require.ErrorContains(t, err, "which is not there")

	volume := t.TempDir()
	if disk.KindOf(volume) == disk.Memory || unix.Mount(volume, volume, "", unix.MS_BIND, "") != nil {
		t.Skip("cannot mount a directory of a disk")
	}
	defer unix.Unmount(volume, unix.MNT_DETACH)
	dir, err = Default(volume)
	require.NoError(t, err)
	require.Equal(t, In(volume), dir)
}
