package telemetry

import (
	"fmt"
	"io"
	"sync"
	"time"
)

const (
	// logWriteTimeout is how long a line waits for its disk.
	logWriteTimeout = 100 * time.Millisecond
	// maxPendingLog is how many bytes of a log are kept in memory while its disk is stalled. Later lines are dropped.
	maxPendingLog = 1 << 20
)

// NonBlocking writes log lines so that a stalled disk cannot stop their authors, who may hold any lock.
// While the disk works, a line is written when Write returns, so a crash loses none. Errors are dropped.
type NonBlocking struct {
	To io.Writer

	mu      sync.Mutex    // protects what follows
	pending []byte        // lines that To has not been given yet
	written chan struct{} // closed when those lines are written
	dropped int           // bytes for which pending had no room
	writing bool          // drain runs
	stalled bool          // a Write has timed out, so no other waits until drain has caught up
}

// Write implements io.Writer.
func (w *NonBlocking) Write(line []byte) (int, error) {
	written, wait := w.add(line)
	if !wait {
		return len(line), nil
	}
	select {
	case <-written:
	case <-time.After(logWriteTimeout):
		w.mu.Lock()
		w.stalled = w.writing
		w.mu.Unlock()
	}
	return len(line), nil
}

// flush waits for the lines so far, or until cancel is closed.
func (w *NonBlocking) flush(cancel <-chan struct{}) bool {
	written, _ := w.add(nil)
	select {
	case <-written:
		return true
	case <-cancel:
		return false
	}
}

func (w *NonBlocking) add(line []byte) (written <-chan struct{}, wait bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.pending) > 0 && len(w.pending)+len(line) > maxPendingLog {
		w.dropped += len(line)
	} else {
		w.pending = append(w.pending, line...)
	}
	if w.written == nil {
		w.written = make(chan struct{})
	}
	if !w.writing {
		w.writing = true
		go w.drain()
	}
	return w.written, !w.stalled
}

func (w *NonBlocking) drain() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.written != nil {
		lines, written, dropped := w.pending, w.written, w.dropped
		w.pending, w.written, w.dropped = nil, nil, 0
		w.mu.Unlock()
		if len(lines) > 0 {
			_, _ = w.To.Write(lines)
		}
		if dropped > 0 {
			const notice = `{"level":"warn","time":%q,"message":"%d bytes of this log were dropped, because its disk was stalled"}`
			_, _ = fmt.Fprintf(w.To, notice+"\n", time.Now().UTC().Format(timeLayout), dropped)
		}
		close(written)
		w.mu.Lock()
	}
	w.writing, w.stalled = false, false
}
