package engine

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
	"golang.org/x/sys/unix"

	"yr/pkg/disk"
)

// Fault is asked before the disk is: "write", "sync", "create", "rename" or "remove"
// of a file. An error it returns is taken as the disk's. It exists for tests.
type Fault func(op, path string) error

func (f Fault) check(op, path string) error {
	if f == nil {
		return nil
	}
	return f(op, path)
}

const (
	// Pebble takes what it needs, up to these: 1 MiB when idle. The memtables count
	// against the cache, so a cache that is not several times as large caches nothing.
	memTableBytes = 8 << 20
	cacheBytes    = 48 << 20
)

// logFiles is the log's file system: the kernel's, with fdatasync, and faults.
type logFiles struct {
	*fs.FS
	fault Fault
}

type logFile struct {
	types.WritableFile
	fault Fault
	path  string
	// isInDirectory is set once raft-wal's own Sync has run, which also syncs the directory of a new file.
	isInDirectory atomic.Bool
}

func (l logFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	path := filepath.Join(dir, name)
	if err := l.fault.check("create", path); err != nil {
		return nil, err
	}
	f, err := l.FS.Create(dir, name, size)
	return &logFile{WritableFile: f, fault: l.fault, path: path}, err
}

func (l logFiles) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := l.FS.OpenWriter(dir, name)
	return &logFile{WritableFile: f, fault: l.fault, path: filepath.Join(dir, name)}, err
}

func (f *logFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.fault.check("write", f.path); err != nil {
		return 0, err
	}
	return f.WritableFile.WriteAt(p, off)
}

func (f *logFile) Sync() error {
	if err := f.fault.check("sync", f.path); err != nil {
		return err
	}
	file, isFile := f.WritableFile.(syscall.Conn)
	if !isFile || !f.isInDirectory.Load() {
		err := f.WritableFile.Sync()
		f.isInDirectory.Store(err == nil)
		return err
	}
	return syncData(file, f.path)
}

// syncData is fdatasync. Unlike fsync, it does not commit a file system's journal for a file's modification time.
func syncData(file syscall.Conn, path string) error {
	raw, err := file.SyscallConn()
	if err != nil {
		return err
	}
	closed := raw.Control(func(fd uintptr) {
		for err = unix.EINTR; errors.Is(err, unix.EINTR); {
			err = unix.Fdatasync(int(fd))
		}
	})
	if err != nil {
		return &os.PathError{Op: "sync", Path: path, Err: err}
	}
	return closed
}

// tableOptions say where the tables are and who is told that they broke.
type tableOptions struct {
	writeOnly bool // Pebble must not read the table files
	readOnly  bool // the tables are read once, so they get a small cache
	fs        vfs.FS
	memTable  uint64
	broken    func(error)
	scale     scale                        // 0: Pebble's default sizes
	deleted   func(pebble.TableDeleteInfo) // may be nil
	compacted func(pebble.CompactionInfo)  // may be nil
}

// openTables opens Pebble. Its own log is off: the Raft log is what tables are made from.
func openTables(dir string, o tableOptions) (*pebble.DB, error) {
	if o.broken == nil {
		o.broken = func(error) {}
	}
	size := int64(cacheBytes)
	if o.readOnly {
		size = 1 << 20
	}
	cache := pebble.NewCache(size)
	defer cache.Unref()
	options := &pebble.Options{
		FS: o.fs, Cache: cache, DisableWAL: true, ReadOnly: o.readOnly, Logger: tableLog{o.broken},
		FormatMajorVersion: pebble.FormatTableFormatV6,
		MemTableSize:       o.memTable, MemTableStopWritesThreshold: 4,
		MaxOpenFiles:               256,
		CompactionConcurrencyRange: func() (int, int) { return 1, 1 },
		EventListener: &pebble.EventListener{
			CompactionEnd: o.compacted,
			TableDeleted:  o.deleted,
			BackgroundError: func(err error) {
				if !errors.Is(err, errNoRoomToCompact) {
					o.broken(err)
				}
			},
			DataCorruption: func(info pebble.DataCorruptionInfo) { o.broken(disk.Damaged(info.Path, "%v", info.Details)) },
		},
	}
	options.L0StopWritesThreshold = math.MaxInt32 // see awaitCompactions
	options.LBaseMaxBytes, options.TargetFileSizes[0] = o.scale.of(baseLevelBytes), o.scale.of(tableFileBytes)
	options.Levels[0].FilterPolicy = bloom.FilterPolicy(10)
	options.DisableTableStats, options.DisableAutomaticCompactions = o.writeOnly, o.writeOnly
	return pebble.Open(dir, options)
}

// diskFS is the file system of the tables.
func diskFS(fault Fault) vfs.FS {
	if fault == nil {
		return vfs.Default
	}
	return errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch op.Kind {
		case errorfs.OpCreate, errorfs.OpLink:
			return fault("create", op.Path)
		case errorfs.OpFileWrite, errorfs.OpFileWriteAt:
			return fault("write", op.Path)
		case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
			return fault("sync", op.Path)
		case errorfs.OpRename:
			return fault("rename", op.Path)
		default:
			return nil
		}
	}))
}

// tableLog hears what Pebble says. Pebble ends the process when its manifest cannot
// be written; here that ends the goroutine and the voter.
type tableLog struct{ broken func(error) }

func (tableLog) Infof(string, ...any)  {}
func (tableLog) Errorf(string, ...any) {}
func (l tableLog) Fatalf(format string, args ...any) {
	l.broken(fmt.Errorf(format, args...))
	runtime.Goexit()
}

// lockDir makes dir this process's.
func lockDir(dir string) (*os.File, error) {
	if err := disk.MakeDir(dir); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

// writeDurably makes a file that is whole or not there, whatever happens.
func writeDurably(path string, fault Fault, write func(io.Writer) error) (err error) {
	dir, name := filepath.Split(path)
	f, err := os.CreateTemp(dir, name+".tmp-")
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = f.Close()
			_ = os.Remove(f.Name())
		}
	}()
	if err := fault.check("write", path); err != nil {
		return err
	}
	if err := write(f); err != nil {
		return err
	}
	if err := fault.check("sync", path); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	if err := fault.check("rename", path); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return disk.SyncDir(dir)
}
