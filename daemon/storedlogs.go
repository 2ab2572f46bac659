package daemon

import (
	"context"

	"yr/gateway/logs"
	"yr/pkg/yr"
)

// openStoredLogs starts to copy workers' output into the records. It returns nil on a node without records.
func (d *Daemon) openStoredLogs(ctx context.Context) (collector *logs.Collector, err error) {
	if d.records != nil {
		dir, s := d.plan.Dir, &d.plan.Settings
		collector = &logs.Collector{Records: d.records, Node: s.NodeID, Temporary: yr.IsTemporary(s.Labels)}
		collector.Dir, collector.Alive = dir.Logs(), func(worker string) bool { return logs.HasRunFile(dir.Workers(), worker) }
		err = d.open(ctx, "stored logs", collector)
	}
	return collector, err
}
