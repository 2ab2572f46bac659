package test

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/tokens"
	"yr/test/harness"
)

func TestEachBackupOpensWithTheCredentialsOfItsTime(t *testing.T) {
	t.Parallel()
	c, secret, dir := harness.Start(t), rand.Text(), t.TempDir()
	code := harness.Folder(t, map[string]string{"app.py": "import os\ndef handler(event, context): return os.environ['WORD'], os.getpid()"})
	c.MustYr("deploy", code+"/app.py", "-e", "WORD="+secret)
	shop := c.Issue("shop", tokens.Viewer, 0)
	type backup struct {
		file, token string
		key         []byte
	}
	take := func(name string) backup {
		c.MustYr("backup", filepath.Join(dir, name))
		key, err := os.ReadFile(c.Prefix + "/data/secrets.key")
		require.NoError(t, err)
		return backup{filepath.Join(dir, name), c.StoredToken(), key}
	}
	first := take("first")

	program := c.Python("yr.init()\nref = yr.put(7)\nsay('ready')\ninput()\nassert yr.get(yr.invoke(lambda x: x + 1).invoke(ref)) == 8")
	program.Says("ready")
	answer := c.MustYr("invoke", "app")
	c.MustYr("credentials", "rotate")
	require.Equal(t, answer, c.MustYr("invoke", "app"), "the same worker answers")
	daemon := c.Child()
	require.NoError(t, syscall.Kill(daemon, syscall.SIGKILL))
	c.Restarted(daemon)
	program.Tell("") // its session is older than the token
	program.MustEnd()
	c.Frontend().Ask("GET /yr/v1/whoami", nil, harness.As(shop)).OK()
	rotated := take("rotated")

	c.Stop()
	c.MustStart("--token", rand.Text())
	require.NotContains(t, c.MustYr("token", "list"), shop.ID)
	require.Regexp(t, "(?s)REPLACE records' key.*REPLACE token.*ROTATE credentials", c.MustYr("audit"))
	backups := []backup{first, rotated, take("restarted")}
	c.Stop()

	for i, b := range backups {
		spare := harness.New(t)
		spare.MustYr("restore", b.file)
		if i > 0 { // all that a former node has
			require.NoError(t, os.WriteFile(spare.Prefix+"/data/secrets.key", backups[i-1].key, 0o600))
			require.Contains(t, spare.Yr("start", "--master", "--token", backups[i-1].token).Err, "another token")
		}
		spare.MustStart("--token", b.token)
		require.Contains(t, spare.MustYr("invoke", "app"), secret)
		spare.Stop()
	}
}
