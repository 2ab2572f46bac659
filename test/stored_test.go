package test

import (
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/quota"
	"yr/test/harness"
)

var stored = filepath.Join(harness.Root(), "testdata", "stored")

// Whatever a released version has stored is there whole: testdata/stored has a directory
// for each of them, made by make.sh there.
func TestStoredByReleasedVersions(t *testing.T) {
	t.Parallel()
	data, err := filepath.Glob(filepath.Join(stored, "*", "data.tar.gz"))
	require.NoError(t, err)
	require.NotEmpty(t, data)
	for _, archive := range data {
		version := filepath.Dir(archive)
		_, err := os.Stat(filepath.Join(version, "running.gz"))
		spreadsTasks := err == nil // since 7e3a5e4
		t.Run(filepath.Base(version), func(t *testing.T) {
			t.Parallel()
			t.Run("a data directory", func(t *testing.T) {
				t.Parallel()
				dir := t.TempDir()
				unpack(t, "tar", "-xzf", archive, "-C", dir)
				if spreadsTasks {
					mustHoldFiles(t, dir, "data/secrets.key", "data/apps/default/shop/notebook/notes", "share/datasystem/owner")
					require.Contains(t, unpack(t, "cat", dir+"/data/identity"), "v2-")
					require.NoError(t, os.Remove(dir+"/data/token")) // with a new token, only secrets.key opens encrypted records
				}
				if since020(version) {
					mustHoldFiles(t, dir, "data/membership", "data/etcd/checksums")
					require.Equal(t, "{", unpack(t, "head", "-c1", dir+"/data/records/log/wal-meta.db"), "version 2 is JSON")
				}
				c := readStored(t, version, dir, "records", "later")
				if spreadsTasks {
					c.Command(storedPython(t), filepath.Join(stored, "workloads.py"), "read_file").MustEnd()
				}
			})
			if spreadsTasks {
				t.Run("a backup of three masters at work", func(t *testing.T) { t.Parallel(); readRunning(t, version) })
				t.Run("interrupted starts", func(t *testing.T) { t.Parallel(); finishInterrupted(t, version) })
			} else {
				t.Run("a backup", func(t *testing.T) { t.Parallel(); readBackup(t, version) })
			}
			if _, err := os.Stat(filepath.Join(version, "applications.tar.gz")); err == nil { // since 0.3.0
				t.Run("an application and a pool", func(t *testing.T) { t.Parallel(); readApplications(t, version) })
			}
			if _, err := os.Stat(filepath.Join(version, "depot.tar.gz")); err == nil { // since 0.4.0
				t.Run("journals across releases", func(t *testing.T) { t.Parallel(); readJournals(t, version) })
				t.Run("a node with TLS and saved keys", func(t *testing.T) { t.Parallel(); readDepot(t, version) })
			}
			if _, err := os.Stat(filepath.Join(version, "market.tar.gz")); err == nil { // since 0.5.0
				t.Run("a cluster of edition 0.5", func(t *testing.T) { t.Parallel(); readMarket(t, version) })
				t.Run("lasting folders in backups", func(t *testing.T) { t.Parallel(); readLasting(t, version) })
			}
		})
	}
}

// readBackup restores backup.gz, reads everything in it, and returns the unpacked file.
func readBackup(t *testing.T, version string) string {
	dir := t.TempDir()
	unpack(t, "tar", "-xzf", filepath.Join(version, "data.tar.gz"), "-C", dir, "share", "data/token")
	backup := gunzip(t, version, "backup.gz")
	harness.New(t).MustYr("restore", backup, "-s", "values.data_dir="+quoted(dir+"/data"))
	readStored(t, version, dir, "records")
	return backup
}

// since020 reports whether a version is 0.2.0 or later. test/containers reads the sandboxes of those.
func since020(version string) bool {
	_, err := os.Stat(filepath.Join(version, "sandboxes.gz"))
	return err == nil
}

// storedPython returns the version of Python that has pickled the stored code, if `scripts/setup.sh stored` has installed it.
func storedPython(t *testing.T) string {
	python := filepath.Join(harness.Root(), "build", "tools", "stored", "bin", "python")
	if _, err := os.Stat(python); err != nil {
		return harness.Python(t)
	}
	return python
}

// storedEnv tells the stored code that today's version runs it, and has the key of the actors' states.
func storedEnv(t *testing.T) []string {
	return []string{
		"HOME=" + t.TempDir(), "PIP_NO_INDEX=1", "SHOP_WHEN=now", "YR_PYTHON=" + storedPython(t),
		"SPAWN_STATESTORE_KEY=" + base64.StdEncoding.EncodeToString(make([]byte, 32)),
	}
}

// readStored starts a node on dir/data and dir/share, and lets a program read everything in them.
func readStored(t *testing.T, version, dir string, parts ...string) *harness.Cluster {
	t.Helper()
	c, python := harness.New(t), storedPython(t)
	c.Env = storedEnv(t)
	c.MustStart("-s", "values.data_dir="+quoted(dir+"/data"), "-s", "ds_worker.args.sfs_path="+quoted(dir+"/share"),
		"-s", "function_agent.env.PYTHONPATH="+quoted(stored)) // workers import the class of the instances
	require.Contains(t, c.Yr("list", "functions").Out, "0-shop-cart:$latest")
	c.Command(append([]string{python, filepath.Join(stored, "read.py")}, parts...)...).MustEnd()
	areas, _ := filepath.Glob(dir + "/share/*")
	require.Equal(t, []string{dir + "/share/datasystem"}, areas, "the cluster knows its own area")
	if _, err := os.Stat(filepath.Join(version, "python")); err != nil {
		return c
	}
	workloads := filepath.Join(stored, "workloads.py")
	c.Command(python, workloads, "read").MustEnd()
	t.Run("a multinode project", func(t *testing.T) {
		if python == harness.Python(t) {
			t.Skip("needs the client, which `scripts/setup.sh stored` installs")
		}
		c.For(t).Command(python, workloads, "read_prices").MustEnd()
	})
	resume(t, c, version, python, workloads, "resume")
	if repairs := filepath.Join(stored, "repairs.py"); since020(version) {
		c.Command(python, repairs, "read").MustEnd()
		resume(t, c, version, python, repairs, "resume")
	}
	return c
}

// resume runs a program that needs the version of Python which has pickled the stored code.
func resume(t *testing.T, c *harness.Cluster, version, python string, args ...string) {
	t.Run("unfinished work goes on", func(t *testing.T) {
		pickledBy, err := os.ReadFile(filepath.Join(version, "python"))
		require.NoError(t, err)
		c, want := c.For(t), "Python "+strings.TrimSpace(string(pickledBy))+"."
		if !strings.HasPrefix(c.Command(python, "-V").MustEnd(), want) {
			t.Skip("its code needs " + want + " `scripts/setup.sh stored` installs that")
		}
		c.Command(append([]string{python}, args...)...).MustEnd()
	})
}

// readRunning restores running.gz on one master, which has to finish the work of all three.
func readRunning(t *testing.T, version string) {
	backup := gunzip(t, version, "running.gz")
	checkRecords(t, backup)
	c, program := harness.New(t), filepath.Join(stored, "running.py")
	c.Env = storedEnv(t)
	c.MustYr("restore", backup)
	c.MustStart("--token", "the-token-of-the-shop", "-s", `function_agent.args.custom_resources="{\"front\": 100, \"till\": 1}"`)
	c.Command(storedPython(t), program, "read", c.Address()).MustEnd()
	resume(t, c, version, storedPython(t), program, "resume", c.Address())
}

// readApplications starts a node on the data directory in applications.tar.gz.
func readApplications(t *testing.T, version string) {
	c, dir, program := harness.New(t), t.TempDir(), filepath.Join(stored, "applications.py")
	unpack(t, "tar", "-xzf", filepath.Join(version, "applications.tar.gz"), "-C", dir)
	mustHoldFiles(t, dir, "bakery/version", "bakery/etcd/last-stop")
	c.Env = append(storedEnv(t), "MACHINES="+dir+"/machines")
	c.MustStart("-s", "values.data_dir="+quoted(dir+"/bakery"), "-c", filepath.Join(stored, "pools.toml"))
	c.Command(storedPython(t), program, "read", dir+"/machines").MustEnd()
	resume(t, c, version, storedPython(t), program, "resume")
}

// recordsAtWork matches a key of each kind of record that 7e3a5e4 has added. Many of them last only for moments.
var recordsAtWork = strings.Fields(`
	secrets/key services/calls/ services/requests/ owners/jobs/ owners/services/ workers/ tokens/valid/ audit/ quota/
	access/packages/ access/results/ access/actors/ keys/uploads/ keys/active/ keys/chunks/.*/1$
	tasks/x/.*/described/ tasks/x/.*/event/ tasks/x/.*/sent/ tasks/x/.*/waiter/ tasks/groups/ tasks/lines/ tasks/roomy/ tasks/s/
	tasks/shares/ tasks/queues/ tasks/notices/ actors/letters\.tasks/ actors/letters\.dead/ actors/receipts/`)

// stoppedClock keeps records from expiring.
type stoppedClock struct{ engine.SystemClock }

func (stoppedClock) Now() time.Time { return time.Time{} }

// checkRecords makes sure that a backup holds what the test is about.
func checkRecords(t *testing.T, backup string) {
	records := openRecords(t, backup)
	var keys strings.Builder
	for r, err := range durable.All(t.Context(), records, "") {
		require.NoError(t, err)
		keys.WriteString(r.Key + "\n")
		if strings.HasPrefix(r.Key, "services/requests/") {
			require.True(t, strings.HasPrefix(string(r.Value), "\x00yrseal1"), "%s is encrypted", r.Key)
		}
	}
	for _, pattern := range recordsAtWork {
		assert.True(t, regexp.MustCompile("(?m)^"+pattern).MatchString(keys.String()), "no record %s", pattern)
	}

	// A node would drop the report of master a after 10 s, so its ledger is asked here.
	ledger := quota.New(quota.Options{Self: "reader", Records: records, Node: idleNode{}})
	require.NoError(t, ledger.Open(t.Context()))
	defer ledger.Close(t.Context())
	harness.Eventually(t, "the quota and the workers of master a", func() (bool, string) {
		refusal := ledger.Admit("shop", quota.Use{quota.Instances: 5}, func() quota.Use { return quota.Use{} })
		return refusal != nil && regexp.MustCompile(`max_instances=5, uses [1-5] `).MatchString(refusal.Reason), fmt.Sprint(refusal)
	})
}

// idleNode runs no workers.
type idleNode struct{ quota.Node }

func (idleNode) Running() []quota.Worker { return nil }

func openRecords(t *testing.T, backup string) *engine.Group {
	dir := t.TempDir()
	unpack(t, "tar", "-xf", backup, "-C", dir, "records")
	stream, err := os.Open(filepath.Join(dir, "records"))
	require.NoError(t, err)
	defer stream.Close()
	options := engine.Options{Dir: filepath.Join(dir, "group"), Node: "reader", Clock: stoppedClock{}}
	require.NoError(t, engine.Unpack(stream, 0, options.Dir))
	_, err = engine.Recover(options)
	require.NoError(t, err)
	group := engine.New(options)
	require.NoError(t, group.Open(t.Context()))
	t.Cleanup(func() { require.NoError(t, group.Close(context.WithoutCancel(t.Context()))) })
	return group
}

// finishInterrupted starts a node on what each interrupted start has left. The digest in COPIED covers
// the paths of the original, so the directories are mounted where make.sh had them.
func finishInterrupted(t *testing.T, version string) {
	unshare, dir := harness.Unshare(t, "--mount"), t.TempDir()
	unpack(t, "tar", "-xzf", filepath.Join(version, "interrupted.tar.gz"), "-C", dir)
	const script = `mount -t tmpfs none /srv; mkdir /srv/node; mount --bind "$0" /srv/node
		at="--log-dir-prefix /srv/node/sessions"
		yr start --master $at --state-dir /srv/node/state >&2
		yr ds get moved $at || true
		yr stop $at >&2`
	type start struct{ marker, value string }
	starts := map[string]start{
		"copying": {"state/COPYING", "whole"}, "copied": {"state/COPIED", "whole"}, "founding": {"state/etcd/founding", ""},
	}
	if since020(version) {
		starts["restored"] = start{"state/records/unpacked", "whole"}
	}
	for name, row := range starts {
		node := filepath.Join(dir, name)
		mustHoldFiles(t, node, row.marker)
		require.Equal(t, row.value, harness.New(t).Command(append(unshare, "sh", "-ec", script, node)...).MustEnd(), name)
		require.NoFileExists(t, filepath.Join(node, row.marker))
	}
}

func mustHoldFiles(t *testing.T, dir string, names ...string) {
	t.Helper()
	for _, name := range names {
		require.FileExists(t, filepath.Join(dir, name))
	}
}

func gunzip(t *testing.T, version, name string) (path string) {
	path = filepath.Join(t.TempDir(), "backup")
	unpack(t, "sh", "-c", `gzip -dc "$0" >"$1"`, filepath.Join(version, name), path)
	return path
}

// quoted is a text of TOML.
func quoted(path string) string { return strconv.Quote(path) }

func unpack(t *testing.T, argv ...string) string {
	t.Helper()
	out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}
