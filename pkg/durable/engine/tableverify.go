package engine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"yr/pkg/disk"
	"yr/pkg/retry"
)

// Pebble verifies each block that it reads. Tables and snapshots are also verified as a whole when a voter starts, and
// before they are copied to another voter or into a backup. So damage is found while other voters have the data.

const (
	tableSuffix = ".sst"

	// verifyFirstBytes of tables are verified before a voter serves. Larger tables are verified while it serves.
	verifyFirstBytes = 8 << 20
	// damagedFile marks a voter that has found damage. The next Open verifies everything, and fails with that damage.
	damagedFile = "damaged"
)

// verifyUnlessSlow verifies the tables now, or leaves them to verifyWhileServing.
func (g *Group) verifyUnlessSlow() error {
	mark := filepath.Join(g.options.Dir, damagedFile)
	if _, err := os.Stat(mark); missing(err) && g.fsm.tableStats().bytes > g.fsm.scale.of(verifyFirstBytes) {
		g.unverified = true
		return nil
	}
	if err := g.verifyFiles(context.Background()); err != nil {
		return err
	}
	return os.RemoveAll(mark)
}

func (g *Group) verifyWhileServing() {
	const delay = time.Second // the rest of the daemon's start goes first
	for g.unverified && retry.Sleep(g.life, delay) {
		err := g.verifyFiles(g.life)
		if err == nil || g.life.Err() != nil {
			return
		}
		if !errors.Is(err, syscall.EMFILE) && !errors.Is(err, syscall.ENFILE) {
			g.fail(diskError("verify the tables", err))
			return
		}
	}
}

func (g *Group) noteDamage(cause error) {
	if errors.Is(cause, disk.ErrDamaged) {
		// Without the mark, the next run finds the damage while it serves.
		_ = os.WriteFile(filepath.Join(g.options.Dir, damagedFile), nil, 0o600)
	}
}

// verifyFiles verifies the tables and the newest snapshot, until ctx ends.
func (g *Group) verifyFiles(ctx context.Context) error {
	dir := g.fsm.tables()
	if err := g.fsm.withTables(func(db *pebble.DB) error { return verifyTables(ctx, dir, db) }); err != nil {
		return err
	}
	s := g.snapshots
	s.mu.Lock()
	newest, err := s.newest()
	if newest != nil {
		s.open[newest.Raft.ID]++
	}
	s.mu.Unlock()
	if newest == nil {
		return err
	}
	defer s.release(newest.Raft.ID)
	verified := linkedIn(dir)
	return s.verify(newest, func(path string) bool { return ctx.Err() != nil || verified(path) })
}

// verifyTables verifies the table files that an open database uses.
func verifyTables(ctx context.Context, dir string, db *pebble.DB) error {
	levels, err := db.SSTables()
	if err != nil {
		return err
	}
	for _, level := range levels {
		for i := range level {
			if ctx.Err() != nil {
				return ctx.Err()
			}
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
