package jobs

import (
	"context"
	"time"

	core "yr/pkg/yr"
)

// Jobs whose home can tell of them no more.

// trustAlive is how long the leader is not asked again about a node that lived.
const trustAlive = time.Second

// failIfHomeless ends a job whose home is lost or has left. If that node comes back it finds the job
// ended, and ends the driver. What cannot be found out or written now is left to the next reader.
func (js *Jobs) failIfHomeless(ctx context.Context, j job) job {
	if j.State.Ended() || j.Home == js.opt.Node || !js.isLost(ctx, j.Home) {
		return j
	}
	cause := core.E("node "+string(j.Home), core.Communication, "it took this job, and is lost or has left; submit the job again")
	if failed, err := js.change(ctx, j.duty(), func(v *core.SubmissionView) { end(v, nil, cause) }); err == nil {
		return failed
	}
	return j
}

func (js *Jobs) isLost(ctx context.Context, node core.Node) bool {
	js.mu.Lock()
	seen := js.alive[node]
	js.mu.Unlock()
	if time.Since(seen) < trustAlive {
		return false
	}
	nodes, err := js.opt.Nodes(ctx)
	if err != nil {
		return false
	}
	alive := make(map[core.Node]time.Time, len(nodes))
	for _, n := range nodes {
		if n.State != "lost" {
			alive[n.ID] = time.Now()
		}
	}
	js.mu.Lock()
	js.alive = alive
	js.mu.Unlock()
	return alive[node].IsZero()
}
