package several

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/tokens"
	"yr/pkg/yr"
	"yr/test/harness"
)

func backupsTo(dir string) string { return fmt.Sprintf("values.backup.dir=%q", dir) }

// awaitBackupBy waits until a folder has a backup that a master has taken, and returns its path.
func awaitBackupBy(t *testing.T, master *harness.Node, dir string) (path string) {
	t.Helper()
	harness.Eventually(t, "a backup by "+master.Name, func() (bool, string) {
		taken, _ := filepath.Glob(dir + "/yr-*Z.tar")
		for _, path = range taken {
			if strings.Contains(master.Yr("backup", "verify", path).Out, "by master "+master.Name+" ") {
				return true, ""
			}
		}
		return false, fmt.Sprint(taken)
	})
	return path
}

func awaitReport(t *testing.T, n *harness.Node, text string) {
	t.Helper()
	awaitLog(t, n, text)
	require.Contains(t, n.Yr("health").String(), text)
}

func awaitLog(t *testing.T, n *harness.Node, text string) {
	t.Helper()
	harness.Eventually(t, text, func() (bool, string) { return strings.Contains(n.Logs(), text), n.Logs() })
}

func TestANewMasterNeedsOnlyAnAddressAndAToken(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 4)
	first, second, newcomer, restored := c.Nodes[0], c.Nodes[1], c.Nodes[2], c.Nodes[3]
	backups, keys := t.TempDir(), t.TempDir()
	quotas := harness.Folder(t, map[string]string{"q.json": `{"quotas": {"shop": {"max_instances": 7}}}`})
	first.StartMaster("-s", backupsTo(backups), "-s", "values.backup.interval_seconds=2", "-s", "values.node_dead_timeout_s=700",
		"-s", fmt.Sprintf("ds_worker.args.sfs_path=%q", keys), "--quota_config_file", quotas+"/q.json",
		"-s", `pools.ovens={provider="command", command=["true"], cpus=1, memory="1G", max=0}`)
	second.Join("--master")
	newcomer.Join("--master")
	require.NoError(t, os.RemoveAll(quotas))
	first.Stop()

	harness.Eventually(t, "a leader", func() (bool, string) { return newcomer.Yr("pools").Code == 0, "" })
	leader := c.Leader()
	awaitBackupBy(t, leader, backups)
	backup := filepath.Join(t.TempDir(), "yr.tar")
	leader.MustYr("backup", backup)
	require.Contains(t, leader.Frontend().Ask("GET /metrics", nil, leader.Frontend().Token()).OK(), "yr_backup_interval_seconds 2")
	require.Contains(t, leader.MustYr("pools"), "ovens")
	require.Contains(t, leader.MustYr("health"), keys)
	leader.Issue("shop", tokens.Developer, 0)
	require.Contains(t, leader.MustYr("tenants", "-o", "json"), `"max_instances": 7`)
	require.Regexp(t, `node-timeouts +values.node_dead_timeout_s +700 +the start of `+first.Name, newcomer.MustYr("config", "show"))
	require.NotContains(t, newcomer.Yr("health").String(), "settings")

	newcomer.PowerOff()
	second.PowerOff()
	first.MustYr("recover")
	first.StartMaster()
	require.Contains(t, first.MustYr("pools"), "ovens")
	require.Contains(t, first.MustYr("health"), keys)

	restored.MustYr("restore", backup)
	restored.StartMaster()
	require.Contains(t, restored.Logs(), "does not take over the original's settings of second-level")
	require.Contains(t, restored.MustYr("pools"), "There are no node pools")
	awaitBackupBy(t, restored, backups)
	for _, n := range c.Alive() {
		n.PowerOff()
	}
}

func TestTheCommandChangesTheSettingsOfARunningCluster(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 2)
	master, agent := c.Nodes[0], c.Nodes[1]
	flagged, chosen := t.TempDir(), t.TempDir()
	master.StartMaster("-s", backupsTo(flagged))
	agent.Join()
	awaitBackupBy(t, master, flagged)

	const secret = "only-the-bucket-knows-this"
	said := agent.MustYr("config", "set", backupsTo(chosen), fmt.Sprintf("values.code.obs_secret_key=%q", secret))
	require.Contains(t, said, "backups applies now")
	require.Contains(t, said, "code-bucket applies on each node when you stop and start it")
	stored, err := os.ReadFile(awaitBackupBy(t, master, chosen))
	require.NoError(t, err)
	awaitReport(t, master, "configuration of backups is ignored")
	awaitReport(t, agent, "settings of code-bucket have changed")
	doctor := master.Yr("doctor", "--production").Out
	require.Regexp(t, `warning +settings .*is ignored`, doctor)
	require.Contains(t, doctor, chosen+" is on the same disk")
	require.NotContains(t, said+string(stored)+master.Logs()+agent.Logs()+master.MustYr("audit"), secret)

	require.Contains(t, agent.Yr("config", "set", `values.backup={dir="", obs_bucket="b", obs_endpoint="http://s3"}`).Err, "HOST:PORT")
	agent.Frontend().Ask("GET /yr/v1/config/cluster", nil, harness.As(master.Issue("shop", tokens.Developer, 0))).
		Fails(http.StatusForbidden, int(yr.Unauthorized), "")
	agent.Stop()
	master.Stop()
	c.Again(master, agent)
	require.NotContains(t, agent.MustYr("health"), "code-bucket")
	require.NoError(t, os.RemoveAll(chosen))
	child := master.Child()
	master.Kill()
	master.Restarted(child)
	awaitBackupBy(t, master, chosen)

	require.NoError(t, os.RemoveAll(flagged))
	master.MustYr("config", "reset", "backups")
	awaitBackupBy(t, master, flagged)

	master.MustYr("config", "set", "values.node_dead_timeout_s=6")
	awaitLog(t, master, "from the cluster: [code-bucket node-timeouts]")
	agent.Stop()
	c.Again(agent)
	agent.PowerOff()
	c.State(agent, "lost") // it waits for less than the default of five minutes
}

func TestAFailedStartStoresNothing(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 2)
	master, agent := c.Nodes[0], c.Nodes[1]
	keys := t.TempDir()
	master.StartMaster("-s", fmt.Sprintf("ds_worker.args.sfs_path=%q", keys))
	master.Stop()
	require.Contains(t, master.Yr("start", "--master", "-s", `ds_worker.args.sfs_path="/absent"`).Err, "/absent")
	master.StartMaster()
	require.Contains(t, master.Logs(), "no longer has them: ds_worker.args.sfs_path="+keys)

	master.Stop()
	master.StartMaster("-s", fmt.Sprintf("ds_worker.args.sfs_path=%q", keys))
	require.NoError(t, os.RemoveAll(keys))
	require.Contains(t, agent.TryJoin().Err, "takes that place from the cluster's settings")
}
