package test

import (
	"encoding/base64"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

// Whatever a released version has stored is there whole: testdata/stored has a directory
// for each of them, made by make.sh there.
func TestStoredByReleasedVersions(t *testing.T) {
	stored := filepath.Join(harness.Root(), "testdata", "stored")
	data, err := filepath.Glob(filepath.Join(stored, "*", "data.tar.gz"))
	require.NoError(t, err)
	require.NotEmpty(t, data)
	for _, archive := range data {
		version := filepath.Dir(archive)
		t.Run(filepath.Base(version), func(t *testing.T) {
			t.Run("a data directory", func(t *testing.T) {
				t.Parallel()
				dir := t.TempDir()
				unpack(t, "tar", "-xzf", archive, "-C", dir)
				readStored(t, version, filepath.Join(dir, "data"), filepath.Join(dir, "share"), "records", "later")
			})
			t.Run("a backup", func(t *testing.T) {
				t.Parallel()
				dir := t.TempDir()
				unpack(t, "tar", "-xzf", archive, "-C", dir, "share")
				backup, restored := filepath.Join(dir, "backup"), filepath.Join(dir, "restored")
				unpack(t, "sh", "-c", `gzip -dc "$0" >"$1"`, filepath.Join(version, "backup.gz"), backup)
				r := harness.New(t).Yr("restore", backup, "-s", "values.data_dir="+quoted(restored))
				require.Zero(t, r.Code, "%s", r)
				readStored(t, version, restored, filepath.Join(dir, "share"), "records")
			})
		})
	}
}

// readStored starts a node on a data directory and lets a program read everything in it.
func readStored(t *testing.T, version, data, share string, parts ...string) {
	t.Helper()
	c := harness.New(t)
	programs := filepath.Join(harness.Root(), "testdata", "stored")
	python := filepath.Join(harness.Root(), "build", "tools", "multinode", "bin", "python")
	pickledBy, _ := os.ReadFile(filepath.Join(version, "python"))
	if pickledBy != nil {
		require.FileExists(t, python, "`scripts/setup.sh multinode` installs it")
		c.Env = []string{
			"YR_PYTHON=" + python, "HOME=" + t.TempDir(), "PIP_NO_INDEX=1", "SHOP_WHEN=now",
			"SPAWN_STATESTORE_KEY=" + base64.StdEncoding.EncodeToString(make([]byte, 32)),
		}
	}
	c.MustStart("-s", "values.data_dir="+quoted(data), "-s", "ds_worker.args.sfs_path="+quoted(share),
		"-s", "function_agent.env.PYTHONPATH="+quoted(programs)) // workers import the class of the instances
	require.Contains(t, c.Yr("list", "functions").Out, "0-shop-cart:$latest")
	c.Command(append([]string{harness.Python(t), filepath.Join(programs, "read.py")}, parts...)...).MustEnd()
	if pickledBy == nil {
		return
	}
	c.Command(python, filepath.Join(programs, "workloads.py"), "read").MustEnd()
	t.Run("unfinished work goes on", func(t *testing.T) {
		c, want := c.For(t), "Python "+strings.TrimSpace(string(pickledBy))+"."
		if !strings.HasPrefix(c.Command(python, "-V").MustEnd(), want) {
			t.Skip("its code needs " + want)
		}
		c.Command(python, filepath.Join(programs, "workloads.py"), "resume").MustEnd()
	})
}

// quoted is a text of TOML.
func quoted(path string) string { return strconv.Quote(path) }

func unpack(t *testing.T, argv ...string) {
	t.Helper()
	out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}
