package logs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/logfile"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// What a job prints, all of its workers on one node together. It is read in
// sweeps. A sweep begins where the one before it ended, which its cursor says; so
// whoever has the last cursor can go on after any interruption, and misses
// nothing and reads nothing twice.

// sweepBytes is about how much text one sweep has.
const sweepBytes = 256 << 10

// Cursor says how far the output of a job was read on one node.
type Cursor struct {
	Roll int64      `json:"roll"`           // bytes of the job's roll
	Open []*Reading `json:"open,omitempty"` // workers that may print more, or whose output was not read to its end

	// Partial asks for an unfinished line too, once its worker has printed nothing for partialAfter.
	Partial bool `json:"partial,omitempty"`
}

const partialAfter = 500 * time.Millisecond

// Reading is how far the files of one worker were read.
type Reading struct {
	session.RollEntry
	Out int64 `json:"out"`
	Err int64 `json:"err"`

	waits bool // there is more of it: others come first in the next sweep
}

// Piece is what one worker has written to one of its streams, in whole lines
// unless they are very long, or unfinished when the worker ended.
type Piece struct {
	session.RollEntry
	Stream httpapi.LogStream `json:"stream"`
	Size   int               `json:"size"`
}

// Sweep is what is new since the last one. The text of the pieces follows it, one
// behind the other.
type Sweep struct {
	Node   yr.Node   `json:"node"`
	Nodes  []yr.Node `json:"nodes,omitempty"` // others where the job has workers, as far as this node knows
	Pieces []Piece   `json:"pieces,omitempty"`
	Cursor Cursor    `json:"cursor"`
}

// Sweep reads what the workers of a job have printed since at, which it changes.
func (r Reader) Sweep(job yr.Job, at *Cursor) (pieces []Piece, text []byte, err error) {
	entries, roll, err := session.ReadRoll(r.Dir, string(job), at.Roll)
	if err != nil {
		return nil, nil, yr.Wrap("read output", yr.DiskFailed, err)
	}
	at.Roll = roll
	for _, e := range entries {
		if i := slices.IndexFunc(at.Open, func(w *Reading) bool { return w != nil && w.Worker == e.Worker }); i >= 0 {
			at.Open[i].RollEntry = e // it waited, and has started
			continue
		}
		at.Open = append(at.Open, &Reading{RollEntry: e})
	}
	at.Open = slices.DeleteFunc(at.Open, func(w *Reading) bool {
		if w == nil || !validWorker(w.Worker) || w.Out < 0 || w.Err < 0 {
			return true // cursors come from outside
		}
		// Asked before reading: what a worker printed before it ended is read after.
		alive := r.Alive == nil || r.Alive(w.Worker)
		done := !alive
		w.waits = false
		for _, f := range []struct {
			stream httpapi.LogStream
			offset *int64
		}{{Out, &w.Out}, {Err, &w.Err}} {
			if len(text) >= sweepBytes {
				done = false
				break
			}
			path := filepath.Join(r.Dir, "runtime-"+w.Worker+"."+string(f.stream))
			size, more, e := appendNew(&text, path, f.offset, alive && (!at.Partial || wasJustWritten(path)))
			if e != nil {
				err = errors.Join(err, e) // the others are read nevertheless
				continue
			}
			if size > 0 {
				pieces = append(pieces, Piece{w.RollEntry, f.stream, size})
			}
			w.waits = w.waits || more
		}
		return done && !w.waits
	})
	slices.SortStableFunc(at.Open, func(a, b *Reading) int {
		switch {
		case a.waits == b.waits:
			return 0
		case b.waits:
			return -1
		}
		return 1
	})
	return pieces, text, err
}

func wasJustWritten(path string) bool {
	info, err := os.Stat(path)
	return err != nil || time.Since(info.ModTime()) < partialAfter
}

// appendNew adds what a file has behind offset, up to its last whole line if it
// may grow, and says whether there is more to be read at once.
func appendNew(text *[]byte, path string, offset *int64, grows bool) (size int, more bool, err error) {
	file, err := logfile.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, false, nil
	}
	if err != nil {
		return 0, false, yr.Wrap("read output", yr.DiskFailed, err)
	}
	defer func() { _ = file.Close() }()
	first, end, err := file.Bounds()
	if err != nil {
		return 0, false, yr.Wrap("read output", yr.DiskFailed, err)
	}
	if *offset < first {
		notice := fmt.Sprintf(rotatedAway, first-*offset)
		*text, *offset = append(*text, notice...), first
		return len(notice), true, nil
	}
	if end < *offset {
		*offset = first // it was emptied
	}
	want := min(end-*offset, sweepBytes)
	from := len(*text)
	*text = slices.Grow(*text, int(want))[:from+int(want)]
	size, err = file.ReadAt((*text)[from:], *offset)
	if err != nil && !errors.Is(err, io.EOF) {
		*text = (*text)[:from]
		return 0, false, yr.Wrap("read output", yr.DiskFailed, err)
	}
	atEnd := *offset+int64(size) == end
	size = wholeLines((*text)[from:from+size], grows || !atEnd)
	*text = (*text)[:from+size]
	*offset += int64(size)
	return size, !atEnd, nil
}

// wholeLines is how much of text to take when its last line may go on.
func wholeLines(text []byte, goesOn bool) int {
	if !goesOn {
		return len(text)
	}
	for end := len(text); end > 0; end-- {
		if text[end-1] == '\n' {
			return end
		}
	}
	if len(text) > maxLine {
		return len(text)
	}
	return 0
}
