package engine

// A backup's header lists the sizes of its tables, so they are written to disk before anything is sent. When the disk
// has no space for them, each table is deleted at once, and is written a second time straight into the backup.

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
)

// transientTableBytes is the size of the tables that are deleted at once.
const transientTableBytes = 2 << 20

func exportOptions(format sstable.TableFormat) sstable.WriterOptions {
	return sstable.WriterOptions{TableFormat: format, FilterPolicy: bloom.FilterPolicy(10)}
}

// scanExported is like scan, but leaves out the history.
func scanExported(from pebble.Reader, keys keyspace, first []byte, f func(key, value []byte) (bool, error)) error {
	lower, upper := keys.bounds(tableHistory)
	if string(first) >= string(upper) {
		return scan(from, first, nil, f)
	}
	more := true
	err := scan(from, first, lower, func(key, value []byte) (_ bool, err error) {
		more, err = f(key, value)
		return more, err
	})
	if err != nil || !more {
		return err
	}
	return scan(from, upper, nil, f)
}

// dropTable deletes the only table file of the export, and notes how to write it again.
func (w *tableWriter) dropTable() error {
	var listed streamHeader
	if err := listed.add(tablesPart, w.dir, func(name string) bool { return filepath.Ext(name) == tableSuffix }); err != nil {
		return err
	}
	if len(listed.Files) != 1 {
		return fmt.Errorf("%s has %d tables instead of one", w.dir, len(listed.Files))
	}
	file, first, count, options := listed.Files[0], w.first, w.count, exportOptions(w.db.TableFormat())
	file.generate = func(to io.Writer) error {
		table, left := sstable.NewWriter(streamedTable{to}, options), count
		err := scanExported(w.from, w.keys, first, func(key, value []byte) (bool, error) {
			left--
			return left > 0, table.Set(key, value)
		})
		return errors.Join(err, table.Close())
	}
	w.dropped = append(w.dropped, file)
	return os.Remove(file.path)
}

// streamedTable implements objstorage.Writable.
type streamedTable struct{ to io.Writer }

func (t streamedTable) Write(p []byte) error {
	_, err := t.to.Write(p)
	return err
}

func (streamedTable) Finish() error { return nil }
func (streamedTable) Abort()        {}

// sendGenerated is sendFile for a file that is not on disk.
func sendGenerated(w io.Writer, file streamFile) error {
	var size byteCounter
	crc := crc32.New(castagnoli)
	if err := file.generate(io.MultiWriter(w, crc, &size)); err != nil {
		return err
	}
	if int64(size) != file.Size {
		return fmt.Errorf("%s has %d bytes, had %d", file.Name, size, file.Size)
	}
	_, err := w.Write(crc.Sum(nil))
	return err
}

type byteCounter int64

func (c *byteCounter) Write(p []byte) (int, error) {
	*c += byteCounter(len(p))
	return len(p), nil
}
