package daemon

import (
	"cmp"
	"time"

	"yr/pkg/logfile"
	"yr/pkg/telemetry"
)

// rotateDaemonLogEvery is how often the size of yr_daemon.log is checked.
const rotateDaemonLogEvery = 10 * time.Second

// rotateDaemonLog bounds the standard error of the daemon and its parent like the other logs, until the daemon closes.
func (d *Daemon) rotateDaemonLog() {
	l := d.plan.Settings.Log
	limits := logfile.Limits{
		Size:  int64(cmp.Or(max(l.MaxSizeMB, 0), telemetry.DefaultMaxSizeMiB)) << 20,
		Files: 1 + cmp.Or(max(l.MaxFiles, 0), telemetry.DefaultMaxFiles),
	}
	for {
		_ = logfile.Rotate(d.plan.Dir.DaemonLog(), limits) // the only place for this error is that log
		select {
		case <-d.done:
			return
		case <-time.After(rotateDaemonLogEvery):
		}
	}
}
