package objects

import (
	"time"

	"yr/pkg/yr"
	"yr/store"
)

// usageInterval limits the scans for the errors of a full store, because writers retry every few milliseconds.
const usageInterval = time.Second

// reportUsers tells the store which jobs, keys and streams fill it.
func (t *Table) reportUsers() {
	if t.loop.Since(t.reportedAt) < usageInterval {
		return
	}
	t.reportedAt = t.loop.Now()
	byJob, seen := map[yr.Job]uint64{}, 0
	t.names.Each(func(o *Object) bool {
		if o.State == store.Ready && o.Value.Kind == store.Shared {
			byJob[o.Job()] += o.Size()
		}
		seen++
		return seen < maxListed
	})
	users := map[string]uint64{"large values of keys and copies from other nodes": byJob[""]}
	delete(byJob, "")
	for job, size := range byJob {
		users["objects of "+string(job)] = size
	}
	t.keys.ReportUsers(users)
}
