package durable

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"yr/pkg/disk"
)

// Pebble verifies each block that it reads. Tables and snapshots are also verified as a whole when a voter opens, and
// before they are copied to another voter or into a backup. So damage is found while other voters have the data.

const tableSuffix = ".sst"

// verifyTables verifies the table files that an open database uses.
func verifyTables(dir string, db *pebble.DB) error {
	levels, err := db.SSTables()
	if err != nil {
		return err
	}
	for _, level := range levels {
		for i := range level {
			err := verifyTableFile(filepath.Join(dir, fmt.Sprint(level[i].BackingSSTNum, tableSuffix)))
			if err != nil && !missing(err) { // a compaction may have replaced the file
				return err
			}
		}
	}
	return nil
}

func verifyTableFile(path string) error {
	f, err := vfs.Default.Open(path)
	if err != nil {
		return err
	}
	readable, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	r, err := sstable.NewReader(context.Background(), readable, sstable.ReaderOptions{})
	if err != nil {
		_ = readable.Close()
		return asDamage(path, err)
	}
	defer func() { _ = r.Close() }()
	return asDamage(path, r.ValidateBlockChecksums())
}

// asDamage blames an error of Pebble on the contents of path, unless the system refused something.
func asDamage(path string, err error) error {
	var errno syscall.Errno
	if err == nil || errors.Is(err, disk.ErrDamaged) || errors.As(err, &errno) && errno != syscall.ENOENT {
		return err
	}
	return disk.Damaged(path, "%v", err)
}

// fileChecksums maps the path of each file below a directory to its CRC-32C. Table files have checksums of their own,
// and are listed with 0.
type fileChecksums map[string]uint32

func checksumsOf(dir string) (fileChecksums, error) {
	sums := fileChecksums{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || entry.IsDir():
		case filepath.Ext(name) == tableSuffix:
			sums[name] = 0
		default:
			sums[name], err = disk.FileChecksum(filepath.Join(dir, name))
		}
		return err
	})
	return sums, err
}

// verify checks the listed files, except those for which skip is true.
func (sums fileChecksums) verify(dir string, skip func(path string) bool) error {
	for name, want := range sums {
		var (
			path = filepath.Join(dir, name)
			got  uint32
			err  error
		)
		switch {
		case skip != nil && skip(path):
			continue
		case filepath.Ext(name) == tableSuffix:
			err = verifyTableFile(path)
		default:
			got, err = disk.FileChecksum(path)
		}
		if err != nil {
			return asDamage(path, err)
		}
		if got != want {
			return disk.Damaged(path, "its checksum does not match")
		}
	}
	return nil
}

// linkedIn returns a function that says whether a file is also in dir, under the same name.
func linkedIn(dir string) func(path string) bool {
	return func(path string) bool {
		one, err := os.Stat(path)
		other, errOther := os.Stat(filepath.Join(dir, filepath.Base(path)))
		return err == nil && errOther == nil && os.SameFile(one, other)
	}
}
