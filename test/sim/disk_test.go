package sim

// A machine's disk as the records see it: its speed, whether it is full, and the Raft log, of which a power loss
// keeps only what was synced. The other files are real ones.

import (
	"bytes"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft-wal/types"
)

type disk struct {
	slow, stalled, nearlyFull, full atomic.Int32 // how many faults make it so
	instant                         atomic.Bool  // syncs take no time
}

// space is what the daemon measures.
func (d *disk) space() (free, total int64) {
	const size = 100 << 30
	switch {
	case d.full.Load() > 0:
		return 0, size
	case d.nearlyFull.Load() > 0:
		return 300 << 20, size // less than the reserve
	}
	return size / 2, size
}

// access delays or fails an operation of a process. It is a engine.Fault.
func (d *disk) access(p *process, op, path string) error {
	// A dead daemon that is still closing must not replace the log's metadata after its files were put back.
	if strings.HasSuffix(path, "/wal-meta.db") && p.awaitRunning() != nil {
		return fs.ErrClosed
	}
	// Pebble is exempt. It writes under a mutex, for which virtual time does not advance.
	if strings.Contains(path, "/tables") || strings.Contains(path, "/checkpoint") || p.awaitRunning() != nil {
		return nil //nolint:nilerr // what a dead daemon writes is undone before its successor starts
	}
	if p.net.await(p.ctx, func() bool { return d.stalled.Load() == 0 }) != nil {
		return d.access(p, op, path) // the daemon has died meanwhile
	}
	switch {
	case d.full.Load() > 0 && (op == "write" || op == "create"):
		return &fs.PathError{Op: op, Path: path, Err: syscall.ENOSPC}
	case op != "sync", d.instant.Load():
	case d.slow.Load() > 0:
		sleep(p.ctx, p.net.random.between(50*time.Millisecond, 2*time.Second))
	default:
		sleep(p.ctx, p.net.random.between(200*time.Microsecond, 2*time.Millisecond))
	}
	return nil
}

// logFiles holds the segments of one daemon's Raft log. It implements types.VFS.
type logFiles struct {
	access func(op, path string) error

	mu    sync.Mutex
	files map[string]*logFile
}

type logFile struct {
	dir    *logFiles
	name   string
	size   int64  // preallocated: it reads as zeros behind data
	data   []byte // with the writes that are not synced
	synced []byte
	dirty  int // data and synced are equal before this offset
}

// survivors returns the files that the next daemon finds. After a power loss they have only a random part of the unsynced writes.
func (l *logFiles) survivors(powerLost bool, r *random) *logFiles {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := &logFiles{files: map[string]*logFile{}}
	for name, f := range l.files {
		kept := &logFile{dir: next, name: name, size: f.size, data: bytes.Clone(f.data), synced: bytes.Clone(f.synced), dirty: f.dirty}
		if powerLost {
			kept.flush(f.dirty + r.intN(len(f.data)-f.dirty+1))
			kept.data, kept.dirty = bytes.Clone(kept.synced), len(kept.synced)
		}
		next.files[name] = kept
	}
	return next
}

func (l *logFiles) ListDir(string) ([]string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.files)), nil
}

func (l *logFiles) Create(_, name string, size uint64) (types.WritableFile, error) {
	if err := l.access("create", name); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.files[name] != nil {
		return nil, fs.ErrExist
	}
	l.files[name] = &logFile{dir: l, name: name, size: int64(size)} //nolint:gosec // some MiB
	return l.files[name], nil
}

func (l *logFiles) Delete(_, name string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.files, name)
	return nil
}

func (l *logFiles) OpenReader(dir, name string) (types.ReadableFile, error) {
	return l.OpenWriter(dir, name)
}

func (l *logFiles) OpenWriter(_, name string) (types.WritableFile, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if f := l.files[name]; f != nil {
		return f, nil
	}
	return nil, fs.ErrNotExist
}

func (f *logFile) ReadAt(b []byte, at int64) (int, error) {
	f.dir.mu.Lock()
	defer f.dir.mu.Unlock()
	n := int(min(int64(len(b)), max(0, max(f.size, int64(len(f.data)))-at)))
	clear(b[:n])
	copy(b, f.data[min(int(at), len(f.data)):])
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

func (f *logFile) WriteAt(b []byte, at int64) (int, error) {
	if err := f.dir.access("write", f.name); err != nil {
		return 0, err
	}
	f.dir.mu.Lock()
	defer f.dir.mu.Unlock()
	f.data, f.dirty = overwrite(f.data, int(at), b), min(f.dirty, int(at))
	return len(b), nil
}

func (f *logFile) Sync() error {
	if err := f.dir.access("sync", f.name); err != nil {
		return err
	}
	f.dir.mu.Lock()
	defer f.dir.mu.Unlock()
	f.flush(len(f.data))
	return nil
}

func (f *logFile) flush(until int) {
	f.synced, f.dirty = overwrite(f.synced, f.dirty, f.data[f.dirty:until]), until
}

func (f *logFile) Close() error { return nil }

func overwrite(file []byte, at int, b []byte) []byte {
	file = append(file, make([]byte, max(0, at+len(b)-len(file)))...)
	copy(file[at:], b)
	return file
}
