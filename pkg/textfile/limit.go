package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
)

// Limits of the files that are read whole. docs/limits.md states them.
const (
	MaxBytes      = 4 << 20  // of any file without another limit
	MaxShortBytes = 64 << 10 // of a file with one value, such as a token
	MaxLockBytes  = 32 << 20 // of a lock file, which has the URL and the hash of every wheel
)

// ErrTooLarge is the error of a file above its limit.
var ErrTooLarge = errors.New("is too large")

// ReadUpTo is like Read, with another limit.
func ReadUpTo(path string, limit int64) ([]byte, error) {
	raw, err := ReadRaw(path, limit)
	if err != nil {
		return nil, err
	}
	return Decode(path, raw)
}

// ReadRaw is os.ReadFile with a limit.
func ReadRaw(path string, limit int64) ([]byte, error) {
	file, err := os.Open(path) //nolint:gosec,nolintlint // callers name the user's own files
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return ReadOpen(file, limit)
}

// ReadOpen reads the rest of a file, which may be a pipe. A regular file above the limit is refused before it is read.
func ReadOpen(file *os.File, limit int64) ([]byte, error) {
	var raw bytes.Buffer
	if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
		if info.Size() > limit {
			return nil, TooLarge(file.Name(), limit)
		}
		raw.Grow(int(info.Size()) + bytes.MinRead)
	}
	size, err := raw.ReadFrom(io.LimitReader(file, limit+1))
	if size > limit {
		return nil, TooLarge(file.Name(), limit)
	}
	return raw.Bytes(), err
}

// TooLarge returns the error for a file above a limit, which is a whole number of KiB or MiB.
func TooLarge(name string, limit int64) error {
	most := fmt.Sprint(limit>>10, " KiB")
	if limit >= 1<<20 {
		most = fmt.Sprint(limit>>20, " MiB")
	}
	return fmt.Errorf("%s %w: the limit is %s; check that it is the right file, or shorten it", name, ErrTooLarge, most)
}
