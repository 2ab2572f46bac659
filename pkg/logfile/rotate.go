package logfile

import (
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// Limits bound one log.
type Limits struct {
	Size  int64 // of a file, in bytes; a multiple of the file system's block
	Files int   // the current one included
}

// Rotate moves whole multiples of limits.Size from the beginning of a log that exceeds it into archives, and drops the oldest ones.
// The writer must have opened the log with O_APPEND. If the archives cannot be written, as on a full disk, the log
// is cut all the same and the error is returned.
func Rotate(path string, limits Limits) error {
	return rotate(path, limits, func(f *os.File, length int64) error {
		return unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_COLLAPSE_RANGE, 0, length) //nolint:gosec,nolintlint // a descriptor
	})
}

func rotate(path string, limits Limits, collapse func(*os.File, int64) error) error {
	f, err := openRegularWith(path, os.O_RDWR)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() <= limits.Size {
		return err
	}
	cut := (info.Size() - 1) / limits.Size * limits.Size
	count := int(min(cut/limits.Size, int64(limits.Files-1))) // of new archives
	draft := func(number int) string { return archivePath(path, number) + ".new" }
	var copyErr error
	for number := 1; number <= count && copyErr == nil; number++ {
		defer os.Remove(draft(number))
		_, copyErr = appendTo(draft(number), os.O_TRUNC, io.NewSectionReader(f, cut-int64(number)*limits.Size, limits.Size))
	}

	rotation.Lock()
	defer rotation.Unlock()
	if collapse(f, cut) != nil {
		// ext4 and XFS cut the beginning off without disturbing the writer. Elsewhere the whole file is emptied,
		// and what is written between the copy's last read and the truncation is lost.
		rest := info.Size() - cut
		if count > 0 && copyErr == nil {
			rest, copyErr = appendTo(draft(1), os.O_APPEND, io.NewSectionReader(f, cut, rest+limits.Size))
		}
		if err := f.Truncate(0); err != nil {
			return err
		}
		cut += rest
	}
	kept := limits.Files - 1
	if copyErr != nil {
		count, kept = 0, 0 // archives must have no gap
	}
	shiftArchives(path, count, kept)
	for number := 1; number <= count; number++ {
		copyErr = errors.Join(copyErr, os.Rename(draft(number), archivePath(path, number)))
	}
	return errors.Join(copyErr, writeBase(path, baseOf(path)+cut))
}

func appendTo(path string, flags int, from io.Reader) (int64, error) {
	to, err := openRegularWith(path, os.O_WRONLY|os.O_CREATE|flags)
	if err != nil {
		return 0, err
	}
	n, err := io.Copy(to, from)
	return n, errors.Join(err, to.Close())
}

// shiftArchives raises the number of every archive by step, and removes those that would be above kept.
func shiftArchives(path string, step, kept int) {
	last := 0
	for ; ; last++ {
		if _, err := os.Lstat(archivePath(path, last+1)); err != nil {
			break
		}
	}
	for number := last; number > 0; number-- {
		if number+step > kept || os.Rename(archivePath(path, number), archivePath(path, number+step)) != nil {
			_ = os.Remove(archivePath(path, number))
		}
	}
}

func writeBase(path string, base int64) error {
	f, err := openRegularWith(offsetPath(path), os.O_WRONLY|os.O_CREATE)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "%0*d", offsetDigits, base)
	return errors.Join(err, f.Close())
}
