package engine

// Making a new group, with one voter, from a backup or from the disk of a voter whose group is lost.

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yr/pkg/disk"
	"yr/pkg/durable"
)

// Exists reports whether a voter has ever been opened in dir.
func Exists(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "log"))
	return err == nil
}

// Verify reads a backup to its end and checks its checksums.
func Verify(r io.Reader, group uint32) error {
	_, err := readStream(r, group, func(string) (io.WriteCloser, error) { return discard{}, nil })
	return err
}

type discard struct{}

func (discard) Write(p []byte) (int, error) { return len(p), nil }
func (discard) Close() error                { return nil }

// Unpack writes the contents of a backup into a new directory, for Recover.
func Unpack(r io.Reader, group uint32, dir string) error {
	if _, err := unpack(r, group, dir); err != nil {
		return err
	}
	return errors.Join(os.WriteFile(filepath.Join(dir, unpackedFile), nil, 0o600), disk.SyncDir(dir))
}

// ReadUnpacked returns the value of one record in a directory that Unpack has written. It changes nothing.
func ReadUnpacked(dir string, group uint32, key string) (value []byte, found bool, _ error) {
	ignore := func(error) {} // the read fails too
	db, err := openTables(filepath.Join(dir, tablesPart), tableOptions{fs: vfs.Default, memTable: memTableBytes, readOnly: true, broken: ignore})
	if err != nil {
		return nil, false, err
	}
	defer func() { _ = db.Close() }()
	record, found, err := newMachine(db, group).read(key)
	if err == nil && record.large {
		record.value, err = os.ReadFile(filepath.Join(dir, blobsPart, record.sum.String()))
	}
	return record.value, found && err == nil, err
}

// unpackedFile marks tables that come from a backup, until Recover has begun their log. No other tables may lack a log.
const unpackedFile = "unpacked"

func isUnpacked(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, unpackedFile))
	return err == nil
}

// Recovered describes the state with which a new group begins.
type Recovered struct {
	Revision  durable.Revision
	LastEntry time.Time // when a leader wrote the last entry of the log, by its clock; zero if the log was empty
	Members   []Member  // of the lost group
	Dropped   []string  // records that were deleted, because only other voters had their large values
}

// Recover makes o.Node the only voter of the closed group in o.Dir, and contacts no other voter. It applies the whole
// log, because entries that this voter did not know to be committed may have been acknowledged. An interrupted
// Recover can be repeated.
func Recover(o Options) (r Recovered, err error) {
	o.Budget = nil // only a running voter counts its records
	g := New(o)
	defer func() { err = errors.Join(err, g.close()) }()
	if g.lock, err = lockDir(o.Dir); err != nil {
		return r, g.openError(err)
	}
	if err := g.openDisk(); err != nil {
		return r, g.openError(err)
	}
	if g.unverified {
		if err := g.verifyFiles(context.Background()); err != nil {
			return r, g.openError(err)
		}
	}
	if err := g.recover(&r); err != nil {
		return r, g.openError(err)
	}
	return r, g.Err()
}

func (g *Group) recover(r *Recovered) error {
	lost, err := lastConfiguration(g.log, g.snapshots)
	if err != nil {
		return err
	}
	r.Members = membersOf(lost, "")
	index, err := g.applyWholeLog(r)
	if err != nil {
		return err
	}
	term, err := g.log.CurrentTerm()
	if err != nil {
		return err
	}
	m := g.fsm.m
	term = max(term, m.meta.term) + 1
	if err := g.log.SetUint64([]byte("CurrentTerm"), term); err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(filepath.Join(g.options.Dir, unpackedFile)), disk.SyncDir(g.options.Dir)); err != nil {
		return err
	}
	if r.Dropped, err = g.incompleteRecords(); err != nil {
		return err
	}
	for _, key := range r.Dropped {
		index++
		if _, err := m.apply(index, term, &entry{ops: []op{{kind: opTxn, writes: []write{{Write: durable.Write{Key: key, Delete: true}}}}}}); err != nil {
			return err
		}
	}
	// A backup has no history, so watches cannot begin before this point.
	index++
	next := m.meta
	next.index, next.term = index, term
	next.compacted, next.mark, next.young = next.revision, next.revision, 0
	lower, upper := m.keys.bounds(tableHistory)
	if err := errors.Join(m.db.Set(m.keys.meta(), next.encode(), pebble.NoSync), m.db.DeleteRange(lower, upper, pebble.NoSync)); err != nil {
		return err
	}
	m.set(next)
	r.Revision = next.revision
	if err := g.snapshotAlone(index, term); err != nil {
		return err
	}
	return g.dropOvertakenLog()
}

// applyWholeLog returns the highest index that the log, the snapshot or the tables have.
func (g *Group) applyWholeLog(r *Recovered) (index uint64, err error) {
	first, errFirst := g.log.FirstIndex()
	last, errLast := g.log.LastIndex()
	snapshots, err := g.snapshots.List()
	if err := errors.Join(errFirst, errLast, err); err != nil {
		return 0, err
	}
	var snapshotTerm uint64
	for _, s := range snapshots {
		index, snapshotTerm = s.Index, s.Term
	}
	for i := max(first, index+1); i <= last; i++ {
		var entry raft.Log
		if err := g.log.GetLog(i, &entry); err != nil {
			return 0, err
		}
		if entry.Term < snapshotTerm {
			break // these are uncommitted entries of a former leader, which the snapshot's sender had not replaced yet
		}
		r.LastEntry = entry.AppendedAt
		if entry.Type != raft.LogCommand {
			continue
		}
		if err, failed := g.fsm.Apply(&entry).(error); failed {
			return 0, err
		}
	}
	return max(index, last, g.fsm.m.meta.index), nil
}

// incompleteRecords returns the keys of the records whose large values are not on this disk.
func (g *Group) incompleteRecords() (keys []string, err error) {
	m, absent := g.fsm.m, map[sum]bool{}
	err = m.blobs(m.db, func(of sum, _ blobState) error {
		if !g.blobs.has(of) {
			absent[of] = true
		}
		return nil
	})
	if err != nil || len(absent) == 0 {
		return nil, err
	}
	lower, upper := m.keys.bounds(tableRecord)
	err = scan(m.db, lower, upper, func(key, value []byte) (bool, error) {
		s, err := decodeStored(value)
		if s.large && absent[s.sum] {
			keys = append(keys, string(rest(key)))
		}
		return true, err
	})
	return keys, err
}

// snapshotAlone stores the tables as a snapshot whose configuration has only this voter. Later voters begin with it.
func (g *Group) snapshotAlone(index, term uint64) error {
	state, err := g.fsm.Snapshot()
	if err != nil {
		return err
	}
	defer state.Release()
	alone := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(g.options.Node), Address: raft.ServerAddress(g.options.Address)}}}
	sink, err := g.snapshots.Create(raft.SnapshotVersionMax, index, term, alone, index, nil)
	if err != nil {
		return err
	}
	if err := state.Persist(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}
