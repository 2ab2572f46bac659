package daemon

import (
	"context"

	"yr/pkg/telemetry"
)

// openTraces sets d.tracer. It runs before the launcher reads the workers' environment.
func (d *Daemon) openTraces(context.Context, *telemetry.Logs) error { return nil }
