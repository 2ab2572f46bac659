//go:build long

package test

import (
	"fmt"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

func TestLongALargeCheckpointComesBackFromABackup(t *testing.T) {
	t.Parallel()
	c, successor, backup := harness.Start(t), harness.New(t), filepath.Join(t.TempDir(), "backup")
	c.Run(withKeys(c) + `
yr.init()
@yr.instance
class Model:
    def __init__(self):
        self.weights = large(1)
    def whole(self):
        return self.weights == large(1)
kv.set("id", Model.invoke().snapshot(), THROUGH)
`)
	c.MustYr("backup", backup)
	c.Stop()
	successor.MustYr("restore", backup)
	successor.MustStart("--token-file", filepath.Join(c.Prefix, "data", "token"))
	successor.Run(withKeys(successor) + `
kv.set("first", "while the former master still counts as the home of all keys", THROUGH)
yr.init()
id = kv.get(["id"], True)[0]
assert yr.get(yr.restore_from_checkpoint(id).whole.invoke())
yr.delete_checkpoint(id)
`)
	mustShrink(t, blobsOf(successor), 1)
}

func TestLongASaveGoesOnAfterACrashOfTheDaemon(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"THROUGH", "BACK"} {
		t.Run(mode, func(t *testing.T) {
			c := harness.Start(t)
			daemon := c.Child()
			writer := c.Python(withKeys(c) + fmt.Sprintf(`
kv.set("k", "old", %[1]s)
kv.set("k", large(1), %[1]s)
holds("k", large(1))
`, mode))
			harness.Eventually(t, "the first chunk", func() (bool, string) { return bytesIn(blobsOf(c)) > 0, "" })
			require.NoError(t, syscall.Kill(daemon, syscall.SIGKILL))
			c.Restarted(daemon)
			writer.MustEnd()
			c.Stop()
			c.MustStart()
			c.Run(withKeys(c) + `holds("k", large(1))`)
		})
	}
}
