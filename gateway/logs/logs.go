// Package logs reads what workers printed: it finds the files of a worker and
// copies them, following them as they grow.
package logs

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/logfile"
	"yr/pkg/yr"
)

// Limits of one request.
const (
	// MaxTail is the most lines that can be asked for from the end of a file.
	MaxTail = 1_000_000
	// pollInterval is how often a followed file is looked at. Tests fake the time
	// with testing/synctest.
	pollInterval = 200 * time.Millisecond
	// maxLine is where a line without an end is cut when two files are followed.
	maxLine = 64 << 10

	block = 32 << 10
)

// The streams. Both is both, one after the other, or line by line when followed.
const (
	Out  httpapi.LogStream = "out"
	Err  httpapi.LogStream = "err"
	Both httpapi.LogStream = ""
)

// Request says what to read.
type Request struct {
	Worker string
	Stream httpapi.LogStream
	Tail   int   // only the last lines of each file; negative: all
	Bytes  int64 // at most so many from the end of each file, however long its lines are; 0: no bound
	Follow bool  // go on as the files grow
}

// Reader reads the logs below one directory.
type Reader struct {
	Dir string
	// Alive says whether a worker may still print. A followed log ends when it
	// does not, after what was printed last. nil: for ever.
	Alive func(worker string) bool
}

// Exists reports whether a worker has left a log.
func (r Reader) Exists(worker string) bool {
	for _, s := range []httpapi.LogStream{Out, Err} {
		path, err := r.path(worker, s)
		if err != nil {
			return false
		}
		if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() {
			return true
		}
	}
	return false
}

// Copy writes a worker's logs to w until their end, or until ctx ends if they
// are followed. flush is called whenever everything that there is was written.
func (r Reader) Copy(ctx context.Context, w io.Writer, req Request, flush func()) error {
	streams := []httpapi.LogStream{Out, Err}
	if req.Stream != Both {
		streams = []httpapi.LogStream{req.Stream}
	}
	followers := make([]*follower, len(streams))
	for i, s := range streams {
		path, err := r.path(req.Worker, s)
		if err != nil {
			return err
		}
		followers[i] = &follower{path: path, tail: req.Tail, bytes: req.Bytes, byLine: req.Follow && len(streams) > 1}
	}
	return follow(ctx, w, followers, req.Follow, func() bool { return r.Alive == nil || r.Alive(req.Worker) }, flush)
}

// follow copies files to their ends, and with more goes on while their writer is alive.
func follow(ctx context.Context, w io.Writer, followers []*follower, more bool, isAlive func() bool, flush func()) error {
	for _, f := range followers {
		defer f.close()
	}
	for {
		// Asked before reading: what a worker printed before it ended is read after.
		alive := isAlive()
		for _, f := range followers {
			if err := f.copy(ctx, w, more && alive); err != nil {
				return err
			}
		}
		flush()
		if !more || !alive {
			return nil
		}
		t := time.NewTimer(pollInterval)
		select {
		case <-ctx.Done():
			t.Stop()
			return ctx.Err()
		case <-t.C:
		}
	}
}

// path is the file of a worker, of which nothing but an identifier is accepted.
func (r Reader) path(worker string, s httpapi.LogStream) (string, error) {
	if s != Out && s != Err {
		return "", yr.E("logs", yr.ParamInvalid, "?stream=%.40q is neither out nor err", string(s))
	}
	if !validWorker(worker) {
		return "", yr.E("logs", yr.ParamInvalid, "%.80q is not the id of a worker", worker)
	}
	return filepath.Join(r.Dir, "runtime-"+worker+"."+string(s)), nil
}

// validWorker accepts what an identifier may hold: letters, digits, '-', '_'.
func validWorker(id string) bool {
	const valid = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
	return id != "" && len(id) <= 128 && strings.Trim(id, valid) == ""
}

// follower copies one file as it grows. A file that does not exist yet is empty;
// one that was replaced or emptied is read from its beginning.
type follower struct {
	path   string
	tail   int
	bytes  int64
	byLine bool // write whole lines only, so that two files can be mixed

	file    *logfile.Log
	offset  int64
	pending []byte // of an unfinished line
}

// rotatedAway stands for output that a reader was too slow for.
const rotatedAway = "\n[yr: %d bytes of output are missing here, because the log was rotated]\n"

func (f *follower) close() {
	if f.file != nil {
		_ = f.file.Close()
	}
}

func (f *follower) copy(ctx context.Context, w io.Writer, more bool) error {
	if f.file != nil && f.file.Replaced() {
		f.close()
		f.file, f.tail, f.bytes = nil, -1, 0
	}
	if err := f.open(); err != nil || f.file == nil {
		return err
	}
	buf := make([]byte, block)
	for ctx.Err() == nil {
		n, err := f.file.ReadAt(buf, f.offset)
		f.offset += int64(n)
		if werr := f.write(w, buf[:n]); werr != nil {
			return werr
		}
		if err == nil {
			continue
		}
		first, end, boundsErr := f.file.Bounds()
		if !errors.Is(err, io.EOF) || boundsErr != nil {
			return yr.Wrap("read log", yr.DiskFailed, cmp.Or(boundsErr, err))
		}
		if f.offset >= first && f.offset <= end {
			break
		}
		if f.offset < first {
			if err := f.write(w, fmt.Appendf(nil, rotatedAway, first-f.offset)); err != nil {
				return err
			}
		}
		f.offset = first
	}
	if !more && len(f.pending) > 0 {
		_, err := w.Write(f.pending)
		f.pending = nil
		return err
	}
	return ctx.Err()
}

func (f *follower) open() error {
	if f.file != nil {
		return nil
	}
	file, err := logfile.Open(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		f.tail, f.bytes = -1, 0 // whatever comes later is new
		return nil
	}
	if err != nil {
		return yr.Wrap("read log", yr.DiskFailed, err)
	}
	f.file = file
	f.offset, err = seekTail(file, f.tail, f.bytes)
	return err
}

func (f *follower) write(w io.Writer, p []byte) error {
	if !f.byLine {
		_, err := w.Write(p)
		return err
	}
	f.pending = append(f.pending, p...)
	end := bytes.LastIndexByte(f.pending, '\n') + 1
	if end == 0 && len(f.pending) > maxLine {
		end = len(f.pending)
	}
	if end == 0 {
		return nil
	}
	if _, err := w.Write(f.pending[:end]); err != nil {
		return err
	}
	f.pending = append(f.pending[:0], f.pending[end:]...)
	return nil
}

// seekTail finds the beginning of a log's last n lines, but no more than most bytes before its
// end. A negative n and a most of 0 set no bound.
func seekTail(file *logfile.Log, n int, most int64) (int64, error) {
	floor, size, err := file.Bounds()
	if err != nil || n == 0 {
		return size, err
	}
	at := size
	if most > 0 {
		floor = max(floor, size-most)
	}
	buf := make([]byte, block)
	for n > 0 && at > floor {
		from := max(floor, at-block)
		part := buf[:at-from]
		if _, err := file.ReadAt(part, from); err != nil && !errors.Is(err, io.EOF) {
			return 0, yr.Wrap("read log", yr.DiskFailed, err)
		}
		for i := len(part) - 1; i >= 0; i-- {
			// The end of the last line does not begin another one.
			if part[i] != '\n' || from+int64(i) == size-1 {
				continue
			}
			if n--; n == 0 {
				return from + int64(i) + 1, nil
			}
		}
		at = from
	}
	return floor, nil
}
