package telemetry

import (
	"io"
	"sync"
	"time"

	"github.com/rs/zerolog"
)

const (
	batchBytes = 64 << 10
	batchTime  = 200 * time.Millisecond
)

// Access returns the logger of {node}-access.log, which has a line for each request and is not sampled.
func (l *Logs) Access() zerolog.Logger {
	return zerolog.New(&l.access).Hook(zerolog.HookFunc(l.dropIfLow), zerolog.HookFunc(stamp))
}

// batch buffers lines, and writes each line within batchTime.
type batch struct {
	to io.Writer

	mu    sync.Mutex
	lines []byte
}

// Write implements io.Writer.
func (b *batch) Write(line []byte) (int, error) {
	b.mu.Lock()
	if len(b.lines) == 0 {
		time.AfterFunc(batchTime, b.flush)
	}
	b.lines = append(b.lines, line...)
	full := len(b.lines) >= batchBytes
	b.mu.Unlock()
	if full {
		b.flush()
	}
	return len(line), nil
}

func (b *batch) flush() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.lines) > 0 {
		_, _ = b.to.Write(b.lines) // a full disk fails no request
		b.lines = b.lines[:0]
	}
}
