package yr

// The program of a submitted job tells its node when it waits, so that the job's reservation is lent meanwhile.

import (
	"os"
	"strings"
	"sync"

	"yr/pkg/wire"
	"yr/sdk/go/session"
)

// jobWorker returns the ID of the worker that runs this program as a submitted job, or "".
func jobWorker() string {
	if os.Getenv("YR_SUBMISSION_ID") == "" {
		return ""
	}
	return strings.TrimPrefix(os.Getenv("YR_RUNTIME_ID"), "runtime-")
}

// countWaiting is called with 1 and -1 around a wait for other calls.
func (c *Client) countWaiting(change int) {
	if c.worker != nil {
		c.worker.countWaiting(change)
	} else if c.jobWaits != nil {
		c.jobWaits.count(change)
	}
}

type jobWaits struct {
	session *session.Session

	mu      sync.Mutex
	waiting int // goroutines
}

func (j *jobWaits) count(change int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	wasBlocked := j.waiting > 0
	if j.waiting += change; wasBlocked != (j.waiting > 0) {
		j.report()
	}
}

func (j *jobWaits) joined(bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.report()
}

func (j *jobWaits) report() {
	const noReason = -1
	j.session.SendSoon(0, func(dst []byte) []byte {
		if j.waiting == 0 {
			return wire.AppendEmpty(dst, wire.Unblocked, 0)
		}
		return wire.AppendU64(dst, wire.Blocked, wire.NoYield, noReason)
	})
}
