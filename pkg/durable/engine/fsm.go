package engine

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"yr/pkg/disk"
	"yr/pkg/durable"
)

// fsm is the state machine as Raft sees it: it owns the tables on disk, feeds
// entries to the machine, and makes and restores snapshots.
//
// After the first failure it applies nothing more, answers every proposal with
// that failure, and the voter is shut down from outside: Raft would panic.
type fsm struct {
	restoring atomic.Bool // a snapshot is being installed, and its missing large values are not known yet

	dir   string // holds tables/, and parts of snapshots for a while
	group uint32
	fault Fault
	m     *machine
	blobs *blobs

	retrier         *spaceRetrier
	scale           scale
	capacity        func() capacity
	superseded      chan struct{} // the snapshot may have files that the tables no longer use
	compactionsFail atomic.Bool   // the last compaction had no room

	failed   func(error)
	restored func() // the tables are others now
	voters   func(raft.Configuration)

	broken atomic.Pointer[error]
	down   chan struct{} // closed when broken is set
	reads  sync.RWMutex  // held for reading while the tables are read, for writing to replace or close them
	closed bool          // protected by reads

	// applying is a lock that Apply holds, so that the tables are not closed under it. Apply cannot hold reads instead:
	// it may wait for a failed disk forever, and close must return all the same.
	applying chan struct{}

	bytes   atomic.Int64 // of entries applied since the last snapshot
	entries atomic.Int64
	full    chan struct{} // a snapshot is due
	named   map[sum]bool  // of the entry that is being applied
}

// A snapshot is due after snapshotBytes of log, or after this many entries.
const snapshotEntries = 32 << 10

func (f *fsm) tables() string { return filepath.Join(f.dir, "tables") }

// open opens the tables, or first makes them from the newest snapshot if they lack
// what it has: a voter may end between receiving a snapshot and restoring it.
func (f *fsm) open(from *snapshots) error {
	for _, rubbish := range []string{"restoring", "checkpoint", "backup", "restore"} {
		if err := os.RemoveAll(filepath.Join(f.dir, rubbish)); err != nil {
			return err
		}
	}
	db, err := f.openDB()
	if err != nil {
		return err
	}
	f.m = newMachine(db, f.group)
	f.m.generation = uint64(f.scale.of(generationBytes)) //nolint:gosec // positive
	if err := f.m.load(); err != nil {
		return err
	}
	from.mu.Lock()
	newest, err := from.newest()
	from.mu.Unlock()
	if err != nil || newest == nil || newest.State.Index <= f.m.meta.index {
		return err
	}
	_, stream, err := from.Open(newest.Raft.ID)
	if err != nil {
		return err
	}
	defer func() { _ = stream.Close() }()
	return f.replace(stream)
}

// openDB opens the tables. When the disk fails meanwhile, Pebble never returns, so it opens in another goroutine.
func (f *fsm) openDB() (*pebble.DB, error) {
	type result struct {
		db  *pebble.DB
		err error
	}
	opened := make(chan result)
	go func() {
		db, err := openTables(f.tables(), tableOptions{
			fs: compactionFS{retryingTables{diskFS(f.fault), f.retrier}, f.hasRoomToCompact}, scale: f.scale,
			memTable:  uint64(f.scale.of(memTableBytes)), //nolint:gosec // positive
			deleted:   func(pebble.TableDeleteInfo) { notify(f.superseded) },
			compacted: func(c pebble.CompactionInfo) { f.compactionsFail.Store(c.Err != nil) },
			broken:    func(err error) { _ = f.fail("use the tables", err) },
		})
		select {
		case opened <- result{db, asDamage(f.tables(), err)}:
		case <-f.down:
			if err == nil {
				_ = db.Close()
			}
		}
	}()
	select {
	case r := <-opened:
		return r.db, r.err
	case <-f.down:
		return nil, *f.broken.Load()
	}
}

func (f *fsm) fail(op string, err error) error {
	err = diskError(op, err)
	if f.broken.CompareAndSwap(nil, &err) {
		close(f.down)
		f.failed(err)
	}
	return *f.broken.Load()
}

// explain prefers the failure that Pebble has reported, which names a damaged file, to the error of a read.
func (f *fsm) explain(err error) error {
	if p := f.broken.Load(); p != nil {
		return *p
	}
	return err
}

// view guards reading the tables. done must be called.
func (f *fsm) view() (done func(), err error) {
	f.reads.RLock()
	if f.closed {
		f.reads.RUnlock()
		return nil, durable.ErrClosed
	}
	if p := f.broken.Load(); p != nil {
		f.reads.RUnlock()
		return nil, detail(durable.ErrFailed, "%v", *p)
	}
	return f.reads.RUnlock, nil
}

// close ends the use of the tables. What was not flushed is made from the log again.
func (f *fsm) close() error {
	f.reads.Lock()
	wasOpen := !f.closed && f.m != nil
	f.closed = true
	f.reads.Unlock()
	if !wasOpen {
		return nil
	}
	if f.broken.Load() == nil {
		return f.closeTables()
	}
	// Pebble may wait for ever for a disk that does not answer. It then keeps its lock,
	// and only another process can open the tables again.
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = f.closeTables()
	}()
	select {
	case <-ended:
	case <-time.After(closeTimeout):
	}
	return nil
}

// closeTables first waits for the entry that is being applied. Raft may still run if the voter has failed.
func (f *fsm) closeTables() error {
	f.applying <- struct{}{}
	defer func() { <-f.applying }()
	return f.m.db.Close()
}

func (f *fsm) isClosed() bool {
	f.reads.RLock()
	defer f.reads.RUnlock()
	return f.closed
}

// closeTimeout bounds the wait for tables that broke.
const closeTimeout = time.Second

// StoreConfiguration implements raft.ConfigurationStore.
func (f *fsm) StoreConfiguration(_ uint64, c raft.Configuration) { f.voters(c) }

// Apply implements raft.FSM. It returns []outcome or an error.
func (f *fsm) Apply(l *raft.Log) any {
	if p := f.broken.Load(); p != nil {
		return *p
	}
	f.applying <- struct{}{}
	defer func() { <-f.applying }()
	if f.isClosed() {
		return durable.ErrClosed
	}
	if l.Index <= f.m.meta.index {
		return nil // the tables were ahead of the snapshot that Raft began with
	}
	e, err := decodeEntry(l.Data)
	if err != nil {
		return f.fail("apply the log", err)
	}
	f.named = nil
	outcomes, err := f.m.apply(l.Index, l.Term, e)
	if err == nil {
		err = f.blobs.settle(l.Term, e.pins, f.named, f.held)
	}
	if err != nil {
		return f.fail("apply the log", err)
	}
	f.count(int64(len(l.Data)))
	return outcomes
}

// count notes an applied entry of the given size.
func (f *fsm) count(size int64) {
	entries, bytes := f.entries.Add(1), f.bytes.Add(size)
	if bytes > f.scale.of(snapshotBytes) || entries > snapshotEntries {
		notify(f.full)
	}
	if step := f.scale.of(memTableBytes); bytes/step != (bytes-size)/step {
		f.awaitCompactions()
	}
}

// held says whether a record has a large value.
func (f *fsm) held(of sum) (bool, error) {
	_, ok, err := load(f.m.db, f.m.keys.blob(of), decodeBlob)
	return ok, err
}

// Snapshot implements raft.FSM. The tables are durable up to here when it returns:
// the log before may then be truncated.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	done, err := f.view()
	if err != nil {
		return nil, err
	}
	defer done()
	dir := filepath.Join(f.dir, "checkpoint")
	if err := os.RemoveAll(dir); err != nil {
		return nil, err
	}
	if err := f.flush(); err != nil {
		return nil, err
	}
	if err := f.m.db.Checkpoint(dir); err != nil {
		return nil, diskError("write a snapshot", err)
	}
	f.bytes.Store(0)
	f.entries.Store(0)
	select {
	case <-f.full: // from the entries that this snapshot has
	default:
	}
	return &checkpoint{dir: dir, state: headerOf(f.group, f.m.meta)}, nil
}

// flush makes the tables durable. Pebble tries for ever if it fails; then the voter stops.
func (f *fsm) flush() error {
	flushed, err := f.m.db.AsyncFlush()
	if err != nil {
		return f.fail("write the tables", err)
	}
	select {
	case <-flushed:
		return nil
	case <-f.down:
		return *f.broken.Load()
	}
}

// checkpoint is a snapshot that Raft has not stored yet. There is one at a time.
type checkpoint struct {
	dir   string
	state streamHeader
}

func (c *checkpoint) Persist(to raft.SnapshotSink) error {
	s, ok := to.(*sink)
	if !ok {
		return detail(durable.ErrFormat, "a snapshot is stored in a %T", to)
	}
	return s.adopt(c.dir, c.state)
}

func (c *checkpoint) Release() { _ = os.RemoveAll(c.dir) }

// Restore implements raft.FSM. It reports no error: Raft would panic.
func (f *fsm) Restore(stream io.ReadCloser) error {
	defer func() { _ = stream.Close() }()
	if f.broken.Load() != nil {
		return nil
	}
	f.restoring.Store(true)
	defer f.restoring.Store(false)
	if err := f.replace(stream); err != nil {
		_ = f.fail("restore a snapshot", err)
		return nil
	}
	f.restored()
	notify(f.superseded)
	return nil
}

// replace puts the tables of a stream in the place of ours.
func (f *fsm) replace(stream io.Reader) error {
	dir := filepath.Join(f.dir, "restoring")
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if _, err := unpack(stream, f.group, dir); err != nil {
		return err
	}
	f.reads.Lock()
	defer f.reads.Unlock()
	if f.closed {
		return durable.ErrClosed
	}
	f.closed = true // stays so if the new tables do not open
	if err := f.m.db.Close(); err != nil {
		return err
	}
	// Between these two the tables are gone, and open makes them again.
	if err := os.RemoveAll(f.tables()); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(dir, tablesPart), f.tables()); err != nil {
		return err
	}
	if err := disk.SyncDir(f.dir); err != nil {
		return err
	}
	db, err := f.openDB()
	if err != nil {
		return err
	}
	f.m.db, f.closed = db, false
	return errors.Join(f.m.load(), os.RemoveAll(dir))
}
