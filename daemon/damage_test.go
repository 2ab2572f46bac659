package daemon

import (
	"bytes"
	"cmp"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/master/backup"
	"yr/pkg/backupset"
	"yr/pkg/datadir"
	"yr/pkg/durable"
	"yr/pkg/space"
	"yr/pkg/supervise"
	"yr/pkg/yr"
	"yr/test/harness/fault"
)

const sealedKey = "functions/test-of-damage" // its value is encrypted

// stoppedMaster returns the data directory of a master that has one record, its identity, and a backup.
func stoppedMaster(t *testing.T) (dir, identity string, file []byte) {
	p := plan(t)
	d := open(t, p)
	_, err := d.records.Apply(t.Context(), durable.Txn{Do: []durable.Write{{Key: sealedKey, Value: []byte("{}")}}})
	require.NoError(t, err)
	var written bytes.Buffer
	require.NoError(t, d.writeBackup(t.Context(), &written, false, backupset.Base{}))
	require.NoError(t, d.shut())
	require.NoError(t, os.WriteFile(filepath.Join(p.Settings.DataDir, datadir.NameFile), []byte(p.Settings.NodeID), 0o600))
	return p.Settings.DataDir, d.identity, written.Bytes()
}

func tryOpen(t *testing.T, dir, token string) (*Daemon, error) {
	child, err := supervise.Inherit()
	require.NoError(t, err)
	p := plan(t)
	p.Settings.DataDir, p.Settings.Token = dir, cmp.Or(token, p.Settings.Token)
	d := New(Options{Plan: p, Host: Host{Parent: child}})
	t.Cleanup(func() {
		_ = d.shut()
		_ = child.Close()
	})
	return d, d.Open(t.Context())
}

func copyOf(t *testing.T, from, to string) string {
	require.NoError(t, os.RemoveAll(filepath.Join(from, space.BallastFile))) // copying it would only take time
	require.NoError(t, os.CopyFS(to, os.DirFS(from)))
	require.NoError(t, filepath.WalkDir(to, func(path string, _ fs.DirEntry, _ error) error { return os.Chmod(path, 0o700) })) //nolint:gosec // directories too
	return to
}

func TestAnOnlyMasterAndDamage(t *testing.T) {
	original, identity, file := stoppedMaster(t)
	damages := map[string]func([]byte) []byte{
		"flip": func(b []byte) []byte { b[rand.IntN(len(b))] ^= 1 << rand.IntN(8); return b },
		"cut":  func(b []byte) []byte { return b[:rand.IntN(len(b))] },
	}
	for _, row := range []struct {
		pattern  string
		repaired bool
	}{
		{"etcd/member/snap/db", false},
		{"etcd/member/wal/*.wal", false},
		{"etcd/checksums", false},
		{"records/log/wal-meta.db", false},
		{datadir.MembershipFile, false},
		{datadir.IdentityFile, true},
		{datadir.NameFile, true},
		{datadir.SecretsKeyFile, true},
	} {
		for name, damage := range damages {
			t.Run(name+" in "+row.pattern, func(t *testing.T) {
				dir := copyOf(t, original, t.TempDir())
				paths, _ := filepath.Glob(filepath.Join(dir, row.pattern))
				require.Len(t, paths, 1)
				intact, err := os.ReadFile(paths[0])
				require.NoError(t, err)
				require.NoError(t, os.WriteFile(paths[0], damage(bytes.Clone(intact)), 0o600))

				_, _ = datadir.Name(dir) // as the start command does
				d, err := tryOpen(t, dir, "")
				if !row.repaired {
					require.ErrorIs(t, err, yr.DiskFailed)
					require.ErrorContains(t, err, paths[0]+" is damaged")
					return
				}
				require.NoError(t, err)
				require.Equal(t, identity, d.identity)
				r, _, err := d.records.Get(t.Context(), sealedKey)
				require.NoError(t, err)
				require.Equal(t, "{}", string(r.Value))
				now, _ := os.ReadFile(paths[0])
				require.Equal(t, bytes.TrimSpace(intact), bytes.TrimSpace(now))
			})
		}
	}

	t.Run("the records are gone", func(t *testing.T) {
		dir := copyOf(t, original, t.TempDir())
		require.NoError(t, os.RemoveAll(filepath.Join(dir, datadir.RecordsDir)))
		_, err := tryOpen(t, dir, "")
		require.ErrorContains(t, err, "restore a backup")
	})
	t.Run("the registry's database is cut after a crash", func(t *testing.T) {
		dir := copyOf(t, original, t.TempDir())
		database := filepath.Join(dir, "etcd/member/snap/db")
		require.NoError(t, os.Remove(filepath.Join(dir, "etcd/checksums")))
		require.NoError(t, os.Truncate(database, 16<<10))
		_, err := tryOpen(t, dir, "")
		require.ErrorContains(t, err, database+" is damaged")
	})
	t.Run("another token", func(t *testing.T) {
		d, err := tryOpen(t, copyOf(t, original, t.TempDir()), "secres")
		require.NoError(t, err)
		require.Contains(t, d.warnings[len(d.warnings)-1], "token is not that of the last start")
	})
	t.Run("a full disk without ballast", func(t *testing.T) {
		dir := t.TempDir()
		disk, err := fault.Mount(dir, 200<<20)
		if err != nil {
			t.Skip(err)
		}
		t.Cleanup(func() { _ = disk.Unmount() })
		copyOf(t, original, dir+"/data")
		require.NoError(t, disk.Fill())
		_, err = tryOpen(t, dir+"/data", "")
		require.ErrorContains(t, err, "no space")
	})
	t.Run("in a backup", func(t *testing.T) {
		want, err := backup.Verify(t.Context(), bytes.NewReader(file), backup.Lasting{})
		require.NoError(t, err)
		for range 300 {
			for name, damage := range damages { // tar ignores its padding
				if got, err := backup.Verify(t.Context(), bytes.NewReader(damage(bytes.Clone(file))), backup.Lasting{}); err == nil {
					require.Equal(t, want, got, name)
				}
			}
		}
		_, err = backup.Verify(t.Context(), bytes.NewReader(file[:len(file)-2048]), backup.Lasting{})
		require.ErrorIs(t, err, yr.ParamInvalid)
	})
}
