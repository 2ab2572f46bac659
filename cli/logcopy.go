//go:build linux && !client

package cli

import (
	"context"
	"io"
	"sync"
	"time"

	"yr/pkg/logfile"
	"yr/pkg/retry"
	"yr/pkg/session"
)

// copyEvery is how often the daemon's log is checked for new lines.
const copyEvery = 100 * time.Millisecond

// LogCopy copies the daemon's log while a start blocks, for a container's runtime to collect.
// The daemon keeps writing to its file, so a reader that stalls never holds the node up.
type LogCopy struct {
	To io.Writer

	stop    context.CancelFunc
	copying sync.WaitGroup
}

// begin follows the log of a session. c may be nil.
func (c *LogCopy) begin(dir session.Dir) {
	if c == nil {
		return
	}
	c.Close() // a repeated start has another session
	ctx, stop := context.WithCancel(context.Background())
	c.stop = stop
	log, err := logfile.Open(dir.DaemonLog())
	if err != nil {
		return // unexpected: the daemon has just been started with this file
	}
	c.copying.Go(func() {
		defer log.Close()
		var at int64
		for last := false; !last; {
			if !retry.Sleep(ctx, copyEvery) {
				last = true
			}
			first, end, _ := log.Bounds()
			if at = max(at, first); at < end {
				n, _ := io.Copy(c.To, io.NewSectionReader(log, at, end-at)) // a closed output is no reason to end the node
				at += n
			}
		}
	})
}

// Close copies the rest of the log.
func (c *LogCopy) Close() {
	if c.stop != nil {
		c.stop()
	}
	c.copying.Wait()
}
