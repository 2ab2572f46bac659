package cluster_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/cluster"
)

func TestACopyWithoutHistoryHasOnlyCurrentValues(t *testing.T) {
	t.Parallel()
	ctx, m := t.Context(), openMember(t, t.TempDir())
	put(t, m, "kept", "REPLACED-VALUE")
	put(t, m, "kept", "current")
	put(t, m, "DELETED-KEY", "DELETED-VALUE")
	deletion, err := m.Commit(ctx, nil, []cluster.Write{{Key: "DELETED-KEY", Delete: true}})
	require.NoError(t, err)
	kept, _, err := m.Get(ctx, "kept")
	require.NoError(t, err)

	for range 2 { // the second copy is of a registry whose last revision has no key
		var files [2]*os.File
		for i := range files {
			files[i], err = os.Create(filepath.Join(t.TempDir(), "file"))
			require.NoError(t, err)
			t.Cleanup(func() { require.NoError(t, files[i].Close()) })
		}
		require.NoError(t, m.Backup(ctx, files[0]))
		require.NoError(t, cluster.CopyWithoutHistory(files[0], files[1]))
		backup, err := os.ReadFile(files[1].Name())
		require.NoError(t, err)
		for _, text := range []string{"REPLACED-VALUE", "DELETED-KEY", "DELETED-VALUE"} {
			require.False(t, bytes.Contains(backup, []byte(text)), text)
		}
		dir := t.TempDir()
		require.NoError(t, cluster.Restore(ctx, bytes.NewReader(backup), filepath.Join(dir, "etcd")))
		m = openMember(t, dir)
		restored, _, err := m.Get(ctx, "kept")
		require.NoError(t, err)
		require.Equal(t, kept, restored)
	}
	next, err := m.Commit(ctx, nil, []cluster.Write{{Key: "next"}})
	require.NoError(t, err)
	require.Greater(t, next.Revision, deletion.Revision)
}
