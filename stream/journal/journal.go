// Package journal keeps the elements of durable streams on disk, so that they survive
// the daemon and the machine.
//
// A stream has a directory; its files hold records, each with checksums of its own
// (record.go), oldest first, and go as a whole when nobody needs what is in them.
// Append never waits: what all streams have to say is written by one goroutine, with one
// fdatasync for everything that came while the last one ran. Whoever appended is told
// when it is safe.
package journal

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"yr/pkg/disk"
	"yr/pkg/share"
	"yr/pkg/space"
	"yr/pkg/yr"
	"yr/stream"
)

const (
	// DefaultFileSize is when a stream begins another file: what was read goes in such pieces.
	DefaultFileSize = 64 << 20
	// retryAfter is how long a stream whose disk refuses waits until it tries again.
	retryAfter = 500 * time.Millisecond
	// keepBuffer is the largest buffer that is kept between writes.
	keepBuffer = 4 << 20
	// markAfter is how long after a write the stream's mark (mark.go) is brought up to date.
	markAfter = time.Second
)

// Options configure a Journal.
type Options struct {
	Dir      string
	FileSize int64        // 0: DefaultFileSize
	Space    *space.Disk  // the disk of Dir; may be nil
	Shares   *share.Meter // of that disk; may be nil
	// Synced is told that everything up to an element is on disk, or why nothing is
	// written now. With both, the disk is low or the tenant has used its share, and producers must pause.
	// Called by the journal's goroutine.
	Synced func(k stream.Key, last uint64, err error)
}

// Journal writes the logs of a node's durable streams. Its methods but Close may be
// called under a lock that Synced takes.
type Journal struct {
	opt Options

	mu      sync.Mutex
	logs    map[stream.Key]*log
	dirty   []*log
	closed  bool
	more    chan struct{}
	stopped chan struct{}

	// Of the journal's goroutine.
	unmarked map[*log][]byte  // logs whose marks are behind, with their states
	markDue  <-chan time.Time // nil while there are none
	active   map[*log]bool    // logs that are not idle; true if written since the last releaseIdle
	idleDue  <-chan time.Time // nil while there are none
}

// log is the log of one stream. Journal.mu guards what is above files, the journal's
// goroutine has the rest.
type log struct {
	paused  bool        // the last Synced has said that the disk is low; owned by the journal's goroutine
	recheck *time.Timer // queues a paused log again; owned likewise

	key     stream.Key
	dir     string
	out     []byte // records to be written
	spare   []byte
	last    uint64 // id of the last element in out
	state   []byte // what every file begins with
	given   uint64 // nobody needs elements up to here
	queued  bool
	removed bool

	files  []file // oldest first; the last one is written to
	billed int64  // what Options.Shares has counted of them
	usable bool   // the last file takes more records, also while it is closed
	begun  int64  // its size before the first of them
	open   *os.File
	size   int64 // of what is synced in it
	unsure []byte
	upTo   uint64 // id of the last element in unsure
}

type file struct {
	name string
	last uint64 // id of its last element
	size int64
}

// New returns a journal that writes nothing until Open.
func New(opt Options) *Journal {
	if opt.FileSize == 0 {
		opt.FileSize = DefaultFileSize
	}
	return &Journal{
		opt: opt, logs: make(map[stream.Key]*log), more: make(chan struct{}, 1), stopped: make(chan struct{}),
		unmarked: make(map[*log][]byte), active: make(map[*log]bool),
	}
}

// Open starts the writing. Load comes before it.
func (j *Journal) Open(context.Context) error {
	go j.run()
	return nil
}

// Close writes what is left and returns.
func (j *Journal) Close(context.Context) error {
	j.mu.Lock()
	j.closed = true
	j.mu.Unlock()
	j.wake()
	<-j.stopped
	return nil
}

func (j *Journal) wake() {
	select {
	case j.more <- struct{}{}:
	default:
	}
}

// Append writes a block behind all others of its stream. The bytes are copied.
func (j *Journal) Append(k stream.Key, r stream.Record) {
	j.change(k, func(l *log) {
		l.out = appendRecord(l.out, &r)
		l.last = r.First + uint64(r.Count) - 1
	})
}

// Note writes what is to be known of a stream beside its elements. What lies before
// given is of no use any more.
func (j *Journal) Note(k stream.Key, state []byte, given uint64) {
	j.change(k, func(l *log) {
		l.state, l.given = state, given
		l.out = appendRecord(l.out, &stream.Record{Body: state})
	})
}

// Remove deletes everything of a stream.
func (j *Journal) Remove(k stream.Key) {
	j.change(k, func(l *log) {
		l.removed = true
		delete(j.logs, k)
	})
}

func (j *Journal) change(k stream.Key, f func(l *log)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	l := j.logs[k]
	if l == nil {
		l = &log{key: k, dir: filepath.Join(j.opt.Dir, directory(k))}
		j.logs[k] = l
	}
	f(l)
	if !l.queued {
		l.queued = true
		j.dirty = append(j.dirty, l)
		j.wake()
	}
}

// removedPrefix marks what is being deleted.
const removedPrefix = "removed-"

// directory is a name that every file system takes.
func directory(k stream.Key) string {
	sum := sha256.Sum256([]byte(string(k.Tenant) + "\x00" + k.Name))
	return hex.EncodeToString(sum[:16])
}

// run writes until the journal is closed and everything is on disk, or cannot be.
func (j *Journal) run() {
	defer close(j.stopped)
	for {
		j.mu.Lock()
		dirty, closed := j.dirty, j.closed
		j.dirty = nil
		j.mu.Unlock()
		if len(dirty) == 0 {
			if closed {
				j.writeMarks()
				for _, l := range j.logs {
					l.release()
				}
				return
			}
			select {
			case <-j.more:
			case <-j.idleDue:
				j.releaseIdle()
			case <-j.markDue:
				j.writeMarks()
			}
			continue
		}
		for _, l := range dirty {
			j.commit(l, closed)
		}
		select {
		case <-j.idleDue:
			j.releaseIdle()
		case <-j.markDue:
			j.writeMarks()
		default:
		}
	}
}

// commit writes what a stream has to say. What the disk refuses is kept, and tried again.
func (j *Journal) commit(l *log, closing bool) {
	j.mu.Lock()
	l.queued = false
	batch, last, removed := l.out, l.last, l.removed
	given, state := l.given, l.state
	l.out, l.spare = l.spare[:0], nil
	j.mu.Unlock()
	if removed {
		l.release()
		delete(j.unmarked, l)
		delete(j.active, l)
		_ = RemoveDirectory(l.dir)
		l.files = nil
		j.bill(l)
		return
	}
	if len(l.unsure) > 0 {
		batch = append(l.unsure, batch...)
		l.unsure = nil
	}
	if l.size > j.opt.FileSize || l.isConsumed(given) && j.opt.Shares.Room(l.key.Tenant) <= 0 {
		l.release()
	}
	err := l.write(batch, last, state)
	if err != nil {
		l.unsure = batch
		j.opt.Synced(l.key, 0, diskError(l.key, err))
		if !closing {
			time.AfterFunc(retryAfter, func() { j.requeue(l) })
		}
		return
	}
	l.trim(given)
	j.bill(l)
	j.noteWrite(l)
	j.mu.Lock()
	if cap(batch) <= keepBuffer && l.spare == nil {
		l.spare = batch[:0]
	}
	j.mu.Unlock()
	grown := last > l.upTo
	if grown {
		l.upTo = last
		j.markLater(l, state)
	}
	if grown || l.paused {
		j.reportSynced(l, len(batch))
	}
}

// reportSynced also pauses the producers while the disk is low. The journal goes on writing, because the consumers'
// acknowledgments free its files.
func (j *Journal) reportSynced(l *log, written int) {
	err := j.opt.Space.AdmitFiles(int64(written))
	if err == nil {
		err = j.checkShare(l.key.Tenant)
	}
	l.paused = err != nil
	if l.recheck != nil {
		l.recheck.Stop()
	}
	if l.paused {
		l.recheck = time.AfterFunc(retryAfter, func() { j.requeue(l) })
	}
	j.opt.Synced(l.key, l.upTo, yr.Wrap("write stream "+l.key.Name, yr.DiskFull, err))
}

// requeue has a log committed again, unless its stream was removed.
func (j *Journal) requeue(l *log) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !l.queued && !l.removed && !j.closed {
		l.queued = true
		j.dirty = append(j.dirty, l)
		j.wake()
	}
}

// write appends records and returns when they are on disk. After an error nothing of them
// counts: another file is begun, since nobody can tell what a failed sync left of this one.
func (l *log) write(batch []byte, last uint64, state []byte) error {
	if l.open == nil && l.usable {
		l.open, _ = os.OpenFile(l.files[len(l.files)-1].name, os.O_RDWR, 0) // on failure, another file is begun
	}
	if l.open == nil {
		if err := l.begin(state); err != nil {
			return err
		}
	}
	_, err := l.open.WriteAt(batch, l.size)
	if err == nil {
		err = unix.Fdatasync(int(l.open.Fd()))
	}
	if err != nil {
		_ = l.open.Truncate(l.size)
		l.release()
		return err
	}
	l.size += int64(len(batch))
	l.files[len(l.files)-1].last, l.files[len(l.files)-1].size = last, l.size
	return nil
}

// begin makes the next file, which opens with the stream's state.
func (l *log) begin(state []byte) error {
	if err := disk.MakeDir(l.dir); err != nil {
		return err
	}
	name := filepath.Join(l.dir, l.nextFileName(time.Now()))
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	first := []byte(nil)
	if state != nil {
		r := &stream.Record{Body: state}
		first = appendRecord(appendRecord(nil, r), r) // twice: without it the elements are nobody's
	}
	if _, err = f.Write(first); err == nil {
		err = disk.SyncDir(l.dir)
	}
	if err != nil {
		_ = f.Close()
		_ = os.Remove(name)
		return err
	}
	l.open, l.usable, l.size, l.begun = f, true, int64(len(first)), int64(len(first))
	l.files = append(l.files, file{name: name})
	return nil
}

// trim deletes files that hold nothing that anybody needs.
func (l *log) trim(given uint64) {
	n := 0
	for n < len(l.files)-1 && l.files[n].last <= given {
		_ = os.Remove(l.files[n].name) // else the next daemon does
		n++
	}
	l.files = slices.Delete(l.files, 0, n)
}

// release ends the last file, so that the next write begins another.
func (l *log) release() {
	l.closeFile()
	l.usable = false
}

func (l *log) closeFile() {
	if l.open != nil {
		_ = l.open.Close() // everything in it that counts is synced
		l.open = nil
	}
}

// nextFileName sorts behind the log's files, also if the clock has gone back.
func (l *log) nextFileName(now time.Time) string {
	const layout = "20060102T150405.000000000.log"
	if n := len(l.files); n > 0 {
		if last, err := time.Parse(layout, filepath.Base(l.files[n-1].name)); err == nil && !now.After(last) {
			now = last.Add(time.Nanosecond)
		}
	}
	return now.UTC().Format(layout)
}

func diskError(k stream.Key, err error) error {
	op := "write stream " + k.Name + " to disk"
	if space.IsExhausted(err) {
		return yr.E(op, yr.DiskFull, "the disk is full; make room, and it goes on by itself (%v)", err)
	}
	return yr.E(op, yr.DiskFailed, "%v", err)
}
