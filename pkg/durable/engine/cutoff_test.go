package engine

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
)

func TestAFirstStartCutOffAfterItsTerm(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	log := must(openLog(filepath.Join(dir, "log"), fs.New(), segmentBytes, hclog.NewNullLogger()))
	require.NoError(t, log.SetUint64([]byte("CurrentTerm"), 1))
	require.NoError(t, log.Close())
	apply(t, openLone(t, Options{Dir: dir}), durable.Txn{Do: []durable.Write{put("a", "1")}})
}

func TestARecoveryCutOffBeforeTheLogWasEmptied(t *testing.T) {
	t.Parallel()
	dir, ctx := t.TempDir(), t.Context()
	log, earlier := filepath.Join(dir, "log"), filepath.Join(t.TempDir(), "log")
	g := openLone(t, Options{Dir: dir})
	apply(t, g, durable.Txn{Do: []durable.Write{put("a", "1")}})
	require.NoError(t, g.Close(ctx))
	require.NoError(t, os.CopyFS(earlier, os.DirFS(log)))
	must(Recover(g.options))
	require.NoError(t, os.RemoveAll(log))
	require.NoError(t, os.Rename(earlier, log))

	must(Recover(g.options))
	g = openLone(t, Options{Dir: dir})
	apply(t, g, durable.Txn{Do: []durable.Write{put("b", "2")}})
	require.Len(t, must(g.Range(ctx, "", "", 0)).Records, 2)
}
