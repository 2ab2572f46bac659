package journal

import (
	"os"
	"path/filepath"
	"time"

	"yr/stream"
)

// A file that was cut short looks like one whose last write was torn. The mark tells them apart: it is one record in
// a file of its own, with the ID of an element that was synced and a copy of the stream's state.
//
// A mark is written after its element was synced, and is not synced itself. So it may be old or invalid after a power
// failure, but it never names an element that was not on disk.
const markFile = "mark"

func (j *Journal) markLater(l *log, state []byte) {
	j.unmarked[l] = state
	if j.markDue == nil {
		j.markDue = time.After(markAfter)
	}
}

func (j *Journal) writeMarks() {
	for l, state := range j.unmarked {
		// Without O_TRUNC, for which ext4 would flush the file. A failure leaves an older mark.
		if f, err := os.OpenFile(filepath.Join(l.dir, markFile), os.O_CREATE|os.O_WRONLY, 0o600); err == nil {
			_, _ = f.Write(appendRecord(nil, &stream.Record{First: l.upTo, Body: state}))
			_ = f.Close()
		}
	}
	clear(j.unmarked)
	j.markDue = nil
}

// readMark returns 0 and nil if the stream has no valid mark.
func (l *log) readMark() (last uint64, state []byte) {
	b, _ := os.ReadFile(filepath.Join(l.dir, markFile))
	if r, whole, _, _, _ := next(b); whole {
		return r.First, r.Body
	}
	return 0, nil
}
