//go:build long

package several

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/backupset"
	"yr/test/harness"
)

func TestLongTheLastReleaseRestoresABackupUntilTheEditionIsRaised(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 2)
	c.SetEdition("0.5")
	master, older, dir := c.Nodes[0], c.Nodes[1], t.TempDir()
	older.Binary = lastRelease(t)
	master.StartMaster()
	master.MustYr("ds", "set", "key", "value", "--mode", "DURABLE")
	byOlder := func(args ...string) harness.Result {
		return older.Command(append([]string{older.Binary, "--log-dir-prefix", older.Prefix}, args...)...).Wait()
	}
	mustByOlder := func(args ...string) {
		r := byOlder(args...)
		require.Zero(t, r.Code, r)
	}
	take := func(name string) []string {
		master.MustYr("backup", dir+"/"+name+".tar")
		master.MustYr("backup", dir+"/"+name+"/")
		mustByOlder("backup", dir+"/"+name+"-by-older/", "--address", master.Bus(), "--token", harness.Token)
		files, _ := filepath.Glob(dir + "/" + name + "*/*.tar")
		require.Len(t, files, 2)
		return append(files, dir+"/"+name+".tar")
	}
	before := take("before")
	master.MustYr("edition", "set", "0.6")
	for _, file := range take("after") {
		require.Contains(t, master.MustYr("backup", "verify", file), "needs yr 0.6.0 or later")
		require.Contains(t, byOlder("restore", file).Err, "this backup needs yr 0.6.0 or later")
	}
	for _, file := range before {
		require.Contains(t, master.MustYr("backup", "verify", file), "needs yr 0.5.0 or later")
		mustByOlder("backup", "verify", file)
		content, err := os.ReadFile(file)
		require.NoError(t, err)
		guard, _ := backupset.GuardChunk()
		isGuarded := bytes.Contains(content, []byte(backupset.ChunkPrefix+guard))
		require.Equal(t, !strings.Contains(file, "-by-older/"), isGuarded, "the entry that stops 0.4.0, in %s", file)
	}
	mustByOlder("restore", before[len(before)-1])
	older.StartMaster()
	require.Contains(t, older.MustYr("ds", "get", "key"), "value")
}
