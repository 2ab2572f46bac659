//go:build long

package several

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/secrets"
	"yr/test/harness"
)

func lastRelease(t *testing.T) string {
	t.Helper()
	released := os.Getenv("YR_TEST_RELEASED")
	if released == "" {
		t.Skip("the steps upgrade and faults build the last release and run it")
	}
	return released
}

func TestLongStoredSettingsOutlastTheLastRelease(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 2)
	c.SetEdition("")
	first, second := c.Nodes[0], c.Nodes[1]
	current, released, backups := first.Binary, lastRelease(t), t.TempDir()
	first.Binary = released
	first.StartMaster()
	second.Join("--master", "-s", backupsTo(backups))
	require.Contains(t, second.MustYr("config", "show"), backups)
	require.Contains(t, second.Yr("config", "set", "values.backup.keep=2").Err, "VERSION_MISMATCH")
	second.Stop()
	first.MustYr("masters", "remove", second.Name)
	first.MustYr("credentials", "rotate")

	restartWith := func(binary string) {
		first.Stop()
		first.Binary = binary
		first.StartMaster()
	}
	restartWith(current)
	awaitBackupBy(t, first, backups)
	first.MustYr("config", "set", "values.backup.keep=2")
	restartWith(released)
	restartWith(current)
	require.Regexp(t, `values.backup.keep +2`, first.MustYr("config", "show"))
}

func TestLongSettingsUnderADiscardedKeyStopNoNode(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 2)
	c.SetEdition("")
	original, restored := c.Nodes[0], c.Nodes[1]
	file := t.TempDir() + "/yr.tar"
	original.StartMaster("-s", "values.actors.attempts=2")
	original.MustYr("backup", file)
	original.Stop()

	restored.Binary = lastRelease(t)
	restored.Token = "another-token-than-that-of-the-backup"
	restored.Env = append(restored.Env, secrets.DiscardVariable+"=1")
	restored.MustYr("restore", file)
	restored.StartMaster()
	restored.Stop()
	restored.Binary = original.Binary
	restored.StartMaster()
	require.Contains(t, restored.Logs(), "stored settings cannot be decrypted")
	require.Contains(t, restored.MustYr("config", "show"), "stores no settings")
}
