package engine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"yr/pkg/disk"
)

// noteSyncedAfter is how far logState.Synced may be behind. Writing it with every batch would cost two more syncs.
const noteSyncedAfter = time.Second

// openLog opens the Raft log and the stable store for the term and the vote.
func openLog(dir string, files types.VFS, segmentSize int, log hclog.Logger) (*guardedLog, error) {
	if err := disk.MakeDir(dir); err != nil {
		return nil, err
	}
	meta, err := openLogState(dir, files)
	if err != nil {
		return nil, err
	}
	if err := verifyLog(dir, files, meta); err != nil {
		return nil, err
	}
	w, err := wal.Open(dir, wal.WithMetaStore(meta), wal.WithSegmentFiler(segment.NewFiler(dir, files)), wal.WithSegmentSize(segmentSize), wal.WithLogger(log))
	if err != nil {
		return nil, err
	}
	l := &guardedLog{WAL: w, dir: dir, meta: meta, stored: make(chan struct{}, 1), closing: make(chan struct{}), closed: make(chan struct{})}
	l.writing = make(chan struct{}, 1)
	l.synced.Store(meta.state.Synced)
	go l.noteSynced()
	return l, nil
}

// guardedLog is the log as Raft sees it. The first failure is final: a log whose
// sync failed has unknown contents, so nothing is written or acknowledged after it.
//
// Raft panics where it cannot go on without its disk. Once it runs, such a call
// ends its goroutine instead of returning, and the voter is shut down from outside.
type guardedLog struct {
	*wal.WAL
	dir     string
	meta    *logStateStore
	running atomic.Bool
	broken  atomic.Pointer[error]
	failed  func(error)
	syncs   syncTimer
	writing chan struct{} // taken before raft-wal's mutex, because virtual time stands still during a wait for a mutex

	synced          atomic.Uint64 // the next value of logState.Synced
	stored          chan struct{} // synced has grown
	closing, closed chan struct{}
}

// Close notes where the log ends, and closes it.
func (l *guardedLog) Close() error {
	close(l.closing)
	<-l.closed
	return l.WAL.Close()
}

// noteSynced keeps logState.Synced up to date. After a failed write the file has an older index, which is still true.
func (l *guardedLog) noteSynced() {
	defer close(l.closed)
	for {
		select {
		case <-l.stored:
		case <-l.closing:
			if len(l.stored) == 0 {
				return
			}
			continue
		}
		select {
		case <-time.After(noteSyncedAfter):
		case <-l.closing:
		}
		if l.err() == nil {
			_ = l.writeSynced()
		}
	}
}

func (l *guardedLog) writeSynced() error {
	return l.meta.update(func(next *logState) { next.Synced = l.synced.Load() })
}

func (l *guardedLog) fail(op string, err error) error {
	err = diskError(op, err)
	if l.broken.CompareAndSwap(nil, &err) {
		l.failed(err)
	}
	return *l.broken.Load()
}

func (l *guardedLog) err() error {
	if p := l.broken.Load(); p != nil {
		return *p
	}
	return nil
}

// exitGoroutine ends the calling goroutine, because returning an error would make Raft panic.
func (l *guardedLog) exitGoroutine(err error) error {
	if err != nil && l.running.Load() {
		runtime.Goexit()
	}
	return err
}

func (l *guardedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

func (l *guardedLog) StoreLogs(entries []*raft.Log) error {
	if err := l.err(); err != nil {
		return err
	}
	// Raft shares the entries with other goroutines, so the checksums go into copies.
	copies, stored := make([]checkedEntry, len(entries)), make([]*raft.Log, len(entries))
	for i, entry := range entries {
		c := &copies[i]
		c.Log = *entry
		c.Extensions, stored[i] = binary.LittleEndian.AppendUint32(c.sum[:0], entryChecksum(entry)), &c.Log
	}
	began := l.syncs.begin()
	l.writing <- struct{}{}
	err := l.WAL.StoreLogs(stored)
	<-l.writing
	l.syncs.end(began)
	if err != nil {
		return l.fail("write the log", err)
	}
	if len(entries) > 0 {
		l.synced.Store(entries[len(entries)-1].Index)
		notify(l.stored)
	}
	return nil
}

// checkedEntry is an entry whose Extensions are its checksum. Entries of released versions have no Extensions.
type checkedEntry struct {
	raft.Log
	sum [crc32.Size]byte
}

func entryChecksum(entry *raft.Log) uint32 {
	head := uint32(entry.Term)<<8 | uint32(entry.Type) //nolint:gosec // the low bits suffice
	return crc32.Update(head, castagnoli, entry.Data)
}

// readEntry reads an entry and verifies its checksum.
func (l *guardedLog) readEntry(index uint64, entry *raft.Log) (err error) {
	damaged := func() error { return disk.Damaged(l.dir, "the entry %d is not what was written", index) }
	defer func() {
		if recover() != nil { // raft-wal's decoder trusts the lengths that it reads
			err = damaged()
		}
	}()
	if err := l.WAL.GetLog(index, entry); err != nil {
		return err
	}
	sum := entry.Extensions
	entry.Extensions = nil
	if entry.Index != index || len(sum) > 0 && (len(sum) != crc32.Size || binary.LittleEndian.Uint32(sum) != entryChecksum(entry)) {
		return damaged()
	}
	return nil
}

func (l *guardedLog) DeleteRange(from, to uint64) error {
	if err := l.err(); err != nil {
		return err
	}
	last, err := l.LastIndex()
	if err == nil && last == 0 {
		return nil
	}
	if err == nil && to >= last { // the next start must not miss these entries
		l.synced.Store(0)
		err = l.writeSynced()
	}
	if err == nil {
		l.writing <- struct{}{}
		err = l.WAL.DeleteRange(from, to)
		<-l.writing
	}
	if err != nil {
		return l.fail("truncate the log", err)
	}
	return nil
}

func (l *guardedLog) GetLog(index uint64, entry *raft.Log) error {
	err := l.readEntry(index, entry)
	if l.isExpected(index, err) {
		return err
	}
	// A concurrent truncation may have closed the file or replaced the entry, so the read is repeated without one.
	l.writing <- struct{}{}
	err = l.readEntry(index, entry)
	expected := l.isExpected(index, err)
	<-l.writing
	if expected {
		return err
	}
	return l.exitGoroutine(l.fail("read the log", fmt.Errorf("entry %d: %w", index, err)))
}

// isExpected reports whether a read succeeded, or failed only because the index is outside the log.
func (l *guardedLog) isExpected(index uint64, err error) bool {
	if !errors.Is(err, raft.ErrLogNotFound) {
		return err == nil
	}
	first, errFirst := l.FirstIndex()
	last, errLast := l.LastIndex()
	return errFirst == nil && errLast == nil && (index < first || index > last)
}

func (l *guardedLog) Set(key, value []byte) error {
	return l.remember(func() error { return l.WAL.Set(key, value) })
}

func (l *guardedLog) SetUint64(key []byte, value uint64) error {
	return l.remember(func() error { return l.WAL.SetUint64(key, value) })
}

// CurrentTerm is the term that Raft last wrote.
func (l *guardedLog) CurrentTerm() (uint64, error) { return l.GetUint64([]byte("CurrentTerm")) }

func (l *guardedLog) remember(set func() error) error {
	err := l.err()
	if err == nil {
		if err = set(); err != nil {
			err = l.fail("write term or vote", err)
		}
	}
	return l.exitGoroutine(err)
}
