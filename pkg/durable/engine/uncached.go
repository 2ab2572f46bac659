package engine

// Writing large values past the page cache. They are synced at once and seldom read soon, so filling the cache would
// only cost CPU time.

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// uncachedUnit is a multiple of every block size, and Go aligns allocations of this size to pages.
const uncachedUnit = 1 << 20

// writeUncached writes the whole content of a file. It uses the page cache for what the file system refuses otherwise.
func writeUncached(w io.Writer, value []byte) error {
	whole := len(value) / uncachedUnit * uncachedUnit
	if f, ok := w.(*os.File); ok && whole > 0 && setFileFlags(f, unix.O_DIRECT) == nil {
		n, err := f.Write(value[:whole])
		if err != nil && !errors.Is(err, unix.EINVAL) {
			return err
		}
		if err := setFileFlags(f, 0); err != nil {
			return err
		}
		value = value[n:]
	}
	_, err := w.Write(value)
	return err
}

func setFileFlags(f *os.File, flags int) error {
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETFL, flags)
	return err
}
