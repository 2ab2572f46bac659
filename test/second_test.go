package test

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
	"yr/test/harness/fault"
)

// withKeys begins a program that has a client of keys, and large values of which no two MB are alike.
func withKeys(c *harness.Cluster) string {
	megabytes := 70
	if harness.Soak() {
		megabytes = 1000
	}
	return fmt.Sprintf(`
from yr.datasystem import KVClient
from yr.datasystem.kv_client import WriteMode
THROUGH, BACK = WriteMode.WRITE_THROUGH_L2_CACHE, WriteMode.WRITE_BACK_L2_CACHE
host, port = %q.split(":")
kv = KVClient(host, int(port))
kv.init()

def large(seed, megabytes=%d):
    return b"".join(b"%%5d%%5d" %% (seed, i) * 100_000 for i in range(megabytes))

def holds(key, value):
    assert kv.get([key])[0] == value, key
`, c.Address(), megabytes)
}

// bytesIn is the size of all files below a folder.
func bytesIn(dir string) (size int64) {
	_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			if info, err := e.Info(); err == nil {
				size += info.Size()
			}
		}
		return nil
	})
	return size
}

func mustShrink(t *testing.T, dir string, below int64) {
	t.Helper()
	harness.Eventually(t, "the disk is given back", func() (bool, string) { return bytesIn(dir) < below, fmt.Sprint(bytesIn(dir)) })
}

func blobsOf(c *harness.Cluster) string { return filepath.Join(c.Prefix, "data", "records", "blobs") }

// A cluster is stopped, and with it all memory is gone. The next one on the same data
// directory has the keys that were written to the second level.
func TestKeysOutliveTheCluster(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"records", "directory"} {
		t.Run(kind, func(t *testing.T) {
			c := harness.New(t)
			disk, args := blobsOf(c), []string{}
			if kind == "directory" {
				disk = t.TempDir()
				args = append(args, "-s", "ds_worker.args.sfs_path="+quoted(disk))
			}
			c.MustStart(args...)
			c.Run(withKeys(c) + `
kv.set("lost", "value")
kv.set("small", "value", THROUGH)
for key, mode in ("through", THROUGH), ("back", BACK):
    kv.set(key, "first", mode)
    kv.set(key, large(1, 3), mode)
    kv.set(key, large(len(key)), mode)
`)
			c.Stop()
			c.MustStart(args...)
			c.Run(withKeys(c) + `
with fails(RuntimeError, "keeps its write mode"):
    kv.set("through", "saved later", BACK)
assert kv.get(["small", "lost"]) == [b"value", None]
for key in "through", "back":
    holds(key, large(len(key)))
kv.set("through", "small again", THROUGH)
kv.delete(["back"])
`)
			mustShrink(t, disk, 4<<20)
			require.Contains(t, c.MustYr("health"), "Second Level: "+kind)
		})
	}
}

func TestAValueThatDoesNotFitTheDiskChangesNothing(t *testing.T) {
	t.Parallel()
	c := harness.New(t)
	disk, err := fault.Mount(blobsOf(c), 16<<20)
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() { _ = disk.Unmount() })
	c.MustStart()
	c.Run(withKeys(c) + `
kv.set("k", large(1, 1), THROUGH)
with fails(RuntimeError, "nothing was changed", "more disk"):
    kv.set("k", large(2, 20), THROUGH)
holds("k", large(1, 1))
`)
	require.Contains(t, c.MustYr("health"), "FAILING")
	mustShrink(t, blobsOf(c), 2<<20)
	c.Stop()
	c.MustStart()
	c.Run(withKeys(c) + `holds("k", large(1, 1))`)
}

func TestASmallValueThatCannotBeSavedChangesNothing(t *testing.T) {
	t.Parallel()
	c, dir := harness.New(t), t.TempDir()
	disk, err := fault.Mount(dir, 16<<20)
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() { _ = disk.Unmount() })
	args := []string{"-s", "ds_worker.args.sfs_path=" + quoted(dir), "-s", `ds_worker.args.l2_cache_type="sfs"`}
	c.MustStart(args...)
	c.Run(withKeys(c) + `
for size in 10, 100_000:
    kv.set(str(size), b"o" * size, THROUGH)
`)
	require.NoError(t, disk.Fill())
	const check = `
assert kv.get(["10", "100000", "first"]) == [b"o" * 10, b"o" * 100_000, None]
`
	c.Run(withKeys(c) + `
for key, size in ("10", 10), ("100000", 100_000), ("first", 10):
    with fails(RuntimeError, "second level is full"):
        kv.set(key, b"n" * size, THROUGH)
` + check)
	c.Stop()
	require.NoError(t, disk.Free())
	c.MustStart(args...)
	c.Run(withKeys(c) + check)
}
