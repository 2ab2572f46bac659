package cluster

// Etcd's snapshot has earlier revisions and free pages, and so values that were deleted. A backup must have none.

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"math"
	"os"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"
)

// CopyWithoutHistory copies what Member.Backup wrote into an empty file, and leaves that file's position at its end.
// The copy has the same format, and is compacted up to its last revision.
func CopyWithoutHistory(from, to *os.File) (err error) {
	source, err := openDatabase(from, bbolt.Options{ReadOnly: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	target, err := openDatabase(to, bbolt.Options{NoSync: true, NoGrowSync: true})
	if err != nil {
		return err
	}
	err = source.View(func(from *bbolt.Tx) error {
		return target.Update(func(to *bbolt.Tx) error { return copyCurrent(from, to) })
	})
	if err := errors.Join(err, target.Close()); err != nil {
		return err
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, io.NewSectionReader(to, 0, math.MaxInt64)); err != nil {
		return err
	}
	if _, err := to.Seek(0, io.SeekEnd); err != nil {
		return err
	}
	_, err = to.Write(sum.Sum(nil))
	return err
}

// openDatabase opens a file that may have no name. Closing the database leaves the file open.
func openDatabase(f *os.File, o bbolt.Options) (*bbolt.DB, error) {
	o.OpenFile = func(string, int, os.FileMode) (*os.File, error) {
		fd, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			return nil, err
		}
		return os.NewFile(uintptr(fd), f.Name()), nil
	}
	return bbolt.Open(f.Name(), 0o600, &o)
}

func copyCurrent(from, to *bbolt.Tx) error {
	err := from.ForEach(func(name []byte, source *bbolt.Bucket) error {
		target, err := to.CreateBucket(name)
		if err != nil {
			return err
		}
		target.FillPercent = 1
		if bytes.Equal(name, schema.Key.Name()) {
			return copyLatestRevisions(source, target)
		}
		return source.ForEach(target.Put)
	})
	last, _ := from.Bucket(schema.Key.Name()).Cursor().Last()
	if err != nil || last == nil {
		return err
	}
	// Revisions continue from the compaction's, also if the last write was a deletion, which the copy lacks.
	compacted := mvcc.RevToBytes(mvcc.Revision{Main: mvcc.BytesToRev(last).Main}, mvcc.NewRevBytes())
	meta := to.Bucket(schema.Meta.Name())
	if earlier := meta.Get(schema.ScheduledCompactKeyName); bytes.Compare(earlier, compacted) > 0 {
		compacted = bytes.Clone(earlier)
	}
	return errors.Join(meta.Put(schema.ScheduledCompactKeyName, compacted), meta.Put(schema.FinishedCompactKeyName, compacted))
}

// copyLatestRevisions copies the last revision of each key that exists.
func copyLatestRevisions(source, target *bbolt.Bucket) error {
	latest := map[string]string{} // the revision of each key
	isCurrent := map[string]bool{}
	err := source.ForEach(func(revision, value []byte) error {
		var kv mvccpb.KeyValue
		if err := proto.Unmarshal(value, &kv); err != nil {
			return err
		}
		delete(isCurrent, latest[string(kv.Key)])
		latest[string(kv.Key)], isCurrent[string(revision)] = string(revision), !mvcc.IsTombstone(revision)
		return nil
	})
	if err != nil {
		return err
	}
	return source.ForEach(func(revision, value []byte) error {
		if !isCurrent[string(revision)] {
			return nil
		}
		return target.Put(revision, value)
	})
}
