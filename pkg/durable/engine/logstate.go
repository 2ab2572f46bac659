package engine

import (
	"encoding/json"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"

	"yr/pkg/disk"
	"yr/pkg/durable"
)

// The log's metadata is one small file with a checksum, which is replaced as a whole. raft-wal's own store is a bbolt
// file without checksums, and raft-wal deletes every segment that a damaged list does not name.
//
// The file keeps the name of that bbolt file. So the migration is one rename, and an older release refuses the
// directory instead of taking it for empty.
const (
	logStateFile    = metadb.FileName
	logStateVersion = 2
)

// logState is the content of the file.
type logState struct {
	Version  int                   `json:"version"`
	Segments types.PersistentState `json:"segments"`
	Stable   map[string][]byte     `json:"stable"` // Raft's term and vote
	// Synced is an index up to which the segments were synced. A log that ends before it has lost entries.
	Synced uint64 `json:"synced"`
}

// logStateStore implements types.MetaStore.
type logStateStore struct {
	path    string
	fault   Fault
	retrier *spaceRetrier
	lock    chan struct{} // protects state and closed, and is held while the file is written
	state   logState
	closed  bool
}

// openLogState reads the metadata of the log in dir. It writes nothing.
func openLogState(dir string, files types.VFS) (*logStateStore, error) {
	s := &logStateStore{path: filepath.Join(dir, logStateFile), lock: make(chan struct{}, 1)}
	s.state = logState{Version: logStateVersion, Stable: map[string][]byte{}}
	contents, err := os.ReadFile(s.path)
	switch {
	case missing(err):
		return s, s.checkNoSegments(dir, files)
	case err != nil:
		return nil, err
	case len(contents) == 0:
		return nil, disk.Damaged(s.path, "it is empty")
	case contents[0] != '{':
		if err := s.readBolt(dir); err != nil {
			return nil, disk.Damaged(s.path, "%v", err)
		}
		return s, nil
	}
	line, err := disk.VerifyChecksum(s.path, contents)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(line, &s.state); err != nil || s.state.Version != logStateVersion {
		return nil, detail(durable.ErrFormat, "%s has version %d, and this program reads %d", s.path, s.state.Version, logStateVersion)
	}
	return s, nil
}

func (s *logStateStore) checkNoSegments(dir string, files types.VFS) error {
	names, err := files.ListDir(dir)
	for _, name := range names {
		if filepath.Ext(name) == ".wal" {
			return disk.Damaged(s.path, "it is missing, although the segment %s exists", name)
		}
	}
	return err
}

// readBolt reads version 1. The next update writes version 2.
func (s *logStateStore) readBolt(dir string) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // bbolt maps the file, and trusts its pages
	defer func() {
		if problem := recover(); problem != nil {
			err = errors.New("its pages are invalid")
		}
	}()
	var db metadb.BoltMetaDB
	defer func() { _ = db.Close() }()
	if s.state.Segments, err = db.Load(dir); err != nil {
		return err
	}
	for _, key := range []string{"CurrentTerm", "LastVoteTerm", "LastVoteCand"} {
		if s.state.Stable[key], err = db.GetStable([]byte(key)); err != nil {
			return err
		}
	}
	return nil
}

// update changes the state durably, or not at all.
func (s *logStateStore) update(change func(*logState)) error {
	s.lock <- struct{}{}
	defer func() { <-s.lock }()
	if s.closed {
		return durable.ErrClosed
	}
	next := s.state
	next.Stable = maps.Clone(next.Stable)
	change(&next)
	line, err := json.Marshal(&next)
	if err != nil {
		return err
	}
	err = s.retrier.do(func() error { // each attempt writes a new file
		return writeDurably(s.path, s.fault, func(w io.Writer) error {
			_, err := w.Write(disk.WithChecksum(line))
			return err
		})
	})
	if err == nil {
		s.state = next
	}
	return err
}

// Load returns the segments, and removes what interrupted updates have left.
func (s *logStateStore) Load(string) (types.PersistentState, error) {
	files, err := os.ReadDir(filepath.Dir(s.path))
	for _, f := range files {
		if temporary, _ := filepath.Match(logStateFile+".tmp*", f.Name()); temporary {
			_ = os.Remove(filepath.Join(filepath.Dir(s.path), f.Name()))
		}
	}
	return s.state.Segments, err
}

func (s *logStateStore) CommitState(segments types.PersistentState) error {
	return s.update(func(next *logState) { next.Segments = segments })
}

func (s *logStateStore) GetStable(key []byte) ([]byte, error) {
	s.lock <- struct{}{}
	defer func() { <-s.lock }()
	return s.state.Stable[string(key)], nil
}

func (s *logStateStore) SetStable(key, value []byte) error {
	return s.update(func(next *logState) { next.Stable[string(key)] = value })
}

// Close waits for a write and refuses later ones, because the next owner of the directory may open it at once.
func (s *logStateStore) Close() error {
	s.lock <- struct{}{}
	defer func() { <-s.lock }()
	s.closed = true
	return nil
}
