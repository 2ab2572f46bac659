package backup

// Restore and Recover prepare a locked data directory. Its next start finishes the work, because only that start knows
// the master's name and address (daemon/restore.go).

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"yr/pkg/cluster"
	"yr/pkg/datadir"
	"yr/pkg/disk"
	"yr/pkg/durable/engine"
	"yr/pkg/yr"
)

// The values of datadir.Membership.Unfinished.
const (
	Restoring  = "restore"
	Recovering = "recover"
)

// Restore replaces the registry and the records of a data directory with those of a backup, which the caller has
// verified. The directory gets a new identity. After an interruption no node starts there until Restore is repeated.
func Restore(ctx context.Context, r io.Reader, dir string, lasting Lasting) error {
	const op = "restore"
	if err := datadir.MarkVersion(dir); err != nil {
		return err
	}
	if err := (datadir.Membership{Unfinished: Restoring}).Write(dir); err != nil {
		return err
	}
	registry, records := filepath.Join(dir, datadir.RegistryDir), filepath.Join(dir, datadir.RecordsDir)
	keyring := filepath.Join(dir, datadir.KeyringFile) // it would replace the backup's token with a later one
	if err := errors.Join(os.RemoveAll(registry), os.RemoveAll(records), os.RemoveAll(keyring)); err != nil {
		return yr.Wrap(op, yr.DiskFailed, err)
	}
	chunks, err := prepareChunks(dir, lasting)
	if err != nil {
		return yr.Wrap(op, yr.DiskFailed, err)
	}
	c, err := read(ctx, r, chunks,
		func(r io.Reader) error { return engine.Unpack(r, 0, records) },
		func(r io.Reader, _ int64) error { return cluster.Restore(ctx, r, registry) })
	if err == nil {
		err = chunks.finish(ctx, c.Lasting)
	}
	if err != nil {
		return yr.Wrap(op, yr.DiskFailed, err)
	}
	prefix := datadir.IdentityPrefix
	if !strings.HasPrefix(c.identity, prefix) {
		prefix = "" // the second level may have values from before it had areas
	}
	if _, err := datadir.NewIdentity(dir, prefix); err != nil {
		return yr.Wrap(op, yr.DiskFailed, err)
	}
	return datadir.Membership{NewCluster: true, Backup: c.Checksum, Edition: c.Edition, TLS: c.TLS}.Write(dir)
}

// recoveredRegistry holds the new registry until it replaces the old one.
const recoveredRegistry = datadir.RegistryDir + ".recovered"

// Recover prepares the data directory of a stopped master to start as the only master of a new cluster. voter may name the file system of
// the log. After an interruption no node starts there until Recover is repeated.
func Recover(dir string, voter engine.Options) (r engine.Recovered, err error) {
	const op = "recover"
	voter.Dir, voter.Node = filepath.Join(dir, datadir.RecordsDir), "recovering" // the next start sets the name
	if !engine.Exists(voter.Dir) {
		return r, yr.E(op, yr.ParamInvalid, "%s holds no records of a master; name a master's data directory with %s, or restore a backup", dir, datadir.Option)
	}
	if err := datadir.MarkVersion(dir); err != nil {
		return r, err
	}
	former, _ := datadir.ReadMembership(dir) // a damaged file is replaced
	if err := (datadir.Membership{Unfinished: Recovering, Edition: former.Edition, TLS: former.TLS}).Write(dir); err != nil {
		return r, err
	}
	if err := recoverRegistry(dir); err != nil {
		return r, yr.Wrap(op, yr.DiskFailed, err)
	}
	if r, err = engine.Recover(voter); err != nil {
		return r, err
	}
	return r, datadir.Membership{NewCluster: true, Edition: former.Edition, TLS: former.TLS}.Write(dir)
}

// recoverRegistry keeps the old registry aside. A directory without a registry gets an empty one at its start.
func recoverRegistry(dir string) error {
	registry, next := filepath.Join(dir, datadir.RegistryDir), filepath.Join(dir, recoveredRegistry)
	if cluster.Exists(registry) {
		if err := os.RemoveAll(next); err != nil {
			return err
		}
		if err := cluster.Recover(registry, next); err != nil {
			return err
		}
	}
	if _, err := datadir.SetAside(dir, datadir.RegistryDir); err != nil || !cluster.Exists(next) {
		return err
	}
	return errors.Join(os.Rename(next, registry), disk.SyncDir(dir))
}
