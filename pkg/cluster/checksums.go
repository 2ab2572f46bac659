package cluster

// etcd has no checksums in its database, and mistakes a truncated log for a torn write. So a member that stops cleanly
// writes the checksums of its files, and its next start verifies and removes them. After a crash there are no checksums.

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"yr/pkg/disk"
	"yr/pkg/session"
)

const checksumsFile = "checksums"

// writeChecksums records the checksums of a stopped member's files.
func writeChecksums(dir string) error {
	sums := map[string]uint32{}
	for _, pattern := range []string{databaseFile, "member/snap/*.snap", "member/wal/*.wal"} {
		names, err := fs.Glob(os.DirFS(dir), pattern)
		if err != nil {
			return err
		}
		for _, name := range names {
			if sums[name], err = syncedChecksum(filepath.Join(dir, name)); err != nil {
				return err
			}
		}
	}
	if err := writeLastStop(dir, sums); err != nil {
		return err
	}
	line, err := json.Marshal(sums)
	if err != nil {
		return err
	}
	return session.WriteAtomic(filepath.Join(dir, checksumsFile), disk.WithChecksum(line), 0o600)
}

// syncedChecksum returns a checksum that still holds after a power failure.
func syncedChecksum(path string) (uint32, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return 0, err
	}
	return disk.FileChecksum(path)
}

// verifyChecksums returns a disk.DamageError if a file has changed since the member stopped.
func verifyChecksums(dir string) error {
	path := filepath.Join(dir, checksumsFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		text, err = disk.VerifyChecksum(path, text)
	}
	var sums map[string]uint32
	if err == nil {
		err = json.Unmarshal(text, &sums)
	}
	if err != nil || hasRunSince(dir, sums) {
		return err
	}
	for name, want := range sums {
		path := filepath.Join(dir, name)
		switch got, err := disk.FileChecksum(path); {
		case errors.Is(err, fs.ErrNotExist):
			return disk.Damaged(path, "it is missing")
		case err != nil:
			return err
		case got != want:
			return disk.Damaged(path, "it has changed since this master stopped")
		}
	}
	return nil
}

// dropChecksums runs before etcd changes any file.
func dropChecksums(dir string) error {
	err := os.Remove(filepath.Join(dir, checksumsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(err, disk.SyncDir(dir))
}
