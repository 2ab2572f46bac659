package filetree

// Copies a SQLite database with its journals, under the locks that SQLite's own readers take. The result is what a crash
// could have left, and SQLite recovers it when it is opened. The locks are described in
// https://sqlite.org/lockingv3.html and https://sqlite.org/walformat.html.

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"yr/pkg/retry"
)

const (
	databaseHeader = "SQLite format 3\x00"
	walHeaderBytes = 32 // they change whenever the log begins anew

	// A read lock on these bytes of a database keeps out commits with a rollback journal, and the deletion of a log.
	pendingByte, sharedFirst, sharedBytes = 1 << 30, 1<<30 + 2, 510
	// A read lock on this byte of the log's index keeps checkpoints from writing to the database. Commits go on.
	firstReaderByte = 123

	walSuffix, rollbackSuffix, indexSuffix = "-wal", "-journal", "-shm"
)

var (
	journalSuffixes = []string{walSuffix, rollbackSuffix}
	lockTimeout     = 30 * time.Second
	errBusy         = errors.New("the database is busy")
)

// databaseOf returns the database to which a file belongs according to its name.
func databaseOf(path string) (string, bool) {
	for _, suffix := range []string{walSuffix, rollbackSuffix, indexSuffix} {
		if database, ok := strings.CutSuffix(path, suffix); ok {
			return database, true
		}
	}
	return "", false
}

func firstBytes(file *os.File, count int) string {
	head := make([]byte, count)
	n, _ := file.ReadAt(head, 0) // a real failure recurs when the file is copied
	return string(head[:n])
}

func (s *sender) firstBytes(path string, count int) string {
	file, err := s.open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	return firstBytes(file, count)
}

func hasDatabaseHeader(file *os.File) bool {
	return firstBytes(file, len(databaseHeader)) == databaseHeader
}

func (s *sender) isDatabase(path string) bool {
	return s.firstBytes(path, len(databaseHeader)) == databaseHeader
}

// setLock takes a lock that belongs to the open file, so that concurrent copies do not release each other's locks.
func setLock(file *os.File, kind int16, start, length int64) error {
	err := unix.FcntlFlock(file.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: kind, Start: start, Len: length})
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
		return errBusy
	}
	return err
}

// snapshot is a local copy of a database, so that writers never wait for the network.
type snapshot struct {
	*sender
	path     string
	database *os.File
	temp     *os.File
	parts    map[string]*io.SectionReader // of temp, by the suffix of their file's name
}

func (s *sender) sendDatabase(path string, database *os.File, info fs.FileInfo) error {
	temp, err := os.CreateTemp(s.TempDir, ".database-")
	if err != nil {
		return err
	}
	defer temp.Close()
	_ = os.Remove(temp.Name()) // so that a crash leaves nothing
	copied := &snapshot{sender: s, path: path, database: database, temp: temp}
	if err := errors.Join(copied.take(), setLock(database, unix.F_UNLCK, 0, 0)); err != nil {
		return err
	}
	for _, suffix := range []string{"", walSuffix, rollbackSuffix} {
		if part := copied.parts[suffix]; part != nil && err == nil {
			err = s.sendContent(path+suffix, info, part, part.Size())
		}
	}
	return err
}

func (s *snapshot) take() error {
	for range lockTimeout / time.Millisecond {
		err := s.lockShared()
		if err == nil {
			err = s.copyLocked()
		} else if errors.Is(err, errBusy) {
			err = s.copyIdle()
		}
		if !errors.Is(err, errBusy) {
			return err
		}
		if !retry.Sleep(s.ctx, time.Millisecond) {
			return s.ctx.Err()
		}
	}
	return fmt.Errorf("a writer has kept this SQLite database locked for %v; use shorter transactions or "+
		"journal_mode=WAL, and no locking_mode=EXCLUSIVE", lockTimeout)
}

func (s *snapshot) lockShared() error {
	if err := setLock(s.database, unix.F_RDLCK, pendingByte, 1); err != nil {
		return err
	}
	err := setLock(s.database, unix.F_RDLCK, sharedFirst, sharedBytes)
	return errors.Join(err, setLock(s.database, unix.F_UNLCK, pendingByte, 1))
}

func (s *snapshot) copyLocked() error {
	index, err := s.open(s.path + indexSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		failure := s.copyFiles()
		if _, err := s.Root.Lstat(s.path + indexSuffix); err == nil { // a new connection may have made a checkpoint
			return errBusy
		}
		return failure
	}
	if err != nil {
		return err
	}
	defer index.Close()
	if err := setLock(index, unix.F_RDLCK, firstReaderByte, 1); err != nil {
		return err
	}
	for range readAttempts { // without checkpoints, the log can be emptied and begun anew only once
		before := s.firstBytes(s.path+walSuffix, walHeaderBytes)
		if err := s.copyFiles(); err != nil || s.firstBytes(s.path+walSuffix, walHeaderBytes) == before {
			return err
		}
	}
	return errors.New("the log of this SQLite database changes in spite of its lock; stop the program that rewrites it")
}

// copyIdle copies a database whose connection keeps its lock, while that connection writes nothing.
func (s *snapshot) copyIdle() error {
	state := func() (stamps string, settled bool) {
		settled = true
		for _, suffix := range []string{"", walSuffix, rollbackSuffix} {
			if info, err := s.Root.Lstat(s.path + suffix); err == nil {
				stamps, settled = stamps+stamp(info), settled && isSettled(info)
			}
		}
		return stamps, settled
	}
	before, settled := state()
	if !settled {
		return errBusy
	}
	err := s.copyFiles()
	if after, _ := state(); err == nil && after != before {
		return errBusy
	}
	return err
}

func (s *snapshot) copyFiles() error {
	s.parts = map[string]*io.SectionReader{}
	end, err := s.temp.Seek(0, io.SeekStart)
	if err != nil {
		return err
	}
	add := func(suffix string, file *os.File) error {
		info, statErr := file.Stat()
		_, seekErr := file.Seek(0, io.SeekStart)
		if err := errors.Join(statErr, seekErr); err != nil {
			return err
		}
		n, err := io.Copy(s.temp, io.LimitReader(file, info.Size()))
		s.parts[suffix] = io.NewSectionReader(s.temp, end, n)
		end += n
		return err
	}
	if err := add("", s.database); err != nil {
		return err
	}
	for _, suffix := range journalSuffixes {
		journal, err := s.open(s.path + suffix)
		if err == nil {
			err = errors.Join(add(suffix, journal), journal.Close())
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
