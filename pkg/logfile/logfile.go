// Package logfile rotates and reads logs that another process appends to and never reopens.
//
// Rotate moves the oldest bytes of PATH to PATH.1, PATH.2 and so on, and notes in PATH.offset how many bytes have left PATH.
// Readers address a log by its offset in all that was ever written, so a rotation makes them neither skip nor repeat anything.
// A reader in another process than the rotation may see the log end early for a moment.
package logfile

import (
	"io"
	"os"
	"strconv"
	"sync"
)

// rotation is held for writing while the files of a log and its offset do not agree.
var rotation sync.RWMutex

func archivePath(path string, number int) string { return path + "." + strconv.Itoa(number) }

func offsetPath(path string) string { return path + ".offset" }

// offsetDigits gives the offset's file one size, so that it can be overwritten on a full disk.
const offsetDigits = 20

// baseOf is the offset in the log of the current file's first byte.
func baseOf(path string) int64 {
	f, err := openRegular(offsetPath(path))
	if err != nil {
		return 0
	}
	defer f.Close()
	text, _ := io.ReadAll(io.LimitReader(f, offsetDigits))
	base, _ := strconv.ParseInt(string(text), 10, 64)
	return max(base, 0)
}

// Log is an open log with its archives.
type Log struct {
	path    string
	current *os.File
}

// Open opens a log for reading. It refuses links and pipes.
func Open(path string) (*Log, error) {
	f, err := openRegular(path)
	if err != nil {
		return nil, err
	}
	return &Log{path: path, current: f}, nil
}

// Close closes the log.
func (l *Log) Close() error { return l.current.Close() }

// Replaced reports whether the path names another file by now. A log that was only removed can be read to its end.
func (l *Log) Replaced() bool {
	now, err := os.Lstat(l.path)
	if err != nil {
		return false
	}
	open, err := l.current.Stat()
	return err == nil && !os.SameFile(now, open)
}

// Bounds returns the offsets of the oldest byte that is kept, and of the end.
func (l *Log) Bounds() (first, end int64, err error) {
	rotation.RLock()
	defer rotation.RUnlock()
	info, err := l.current.Stat()
	if err != nil {
		return 0, 0, err
	}
	first = baseOf(l.path)
	end = first + info.Size()
	for number := 1; first > 0; number++ {
		archive, err := os.Lstat(archivePath(l.path, number))
		if err != nil {
			break
		}
		first -= archive.Size()
	}
	return max(first, 0), end, nil
}

// ReadAt implements io.ReaderAt. Bytes that are kept no more read as io.EOF; Bounds says where the log goes on.
func (l *Log) ReadAt(p []byte, at int64) (n int, err error) {
	rotation.RLock()
	defer rotation.RUnlock()
	base := baseOf(l.path)
	for n < len(p) && at+int64(n) < base {
		read, err := l.readArchive(p[n:], base-at-int64(n))
		n += read
		if err != nil {
			return n, err
		}
	}
	if n == len(p) {
		return n, nil
	}
	read, err := l.current.ReadAt(p[n:], at+int64(n)-base)
	return n + read, err
}

// readArchive reads from the archive that has the byte so far before the current file, up to that archive's end.
func (l *Log) readArchive(p []byte, before int64) (int, error) {
	for number := 1; ; number++ {
		info, err := os.Lstat(archivePath(l.path, number))
		if err != nil {
			return 0, io.EOF
		}
		if before > info.Size() {
			before -= info.Size()
			continue
		}
		f, err := openRegular(archivePath(l.path, number))
		if err != nil {
			return 0, err
		}
		defer f.Close()
		return f.ReadAt(p[:min(int64(len(p)), before)], info.Size()-before)
	}
}
