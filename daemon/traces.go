package daemon

import (
	"context"

	"yr/pkg/telemetry"
)

// openTraces sets d.tracer, if tracing is on. The tracer opens early and closes late, so it also records the shutdown.
func (d *Daemon) openTraces(ctx context.Context, logs *telemetry.Logs) error {
	s := &d.plan.Settings
	if !s.Tracing.Enabled {
		return nil
	}
	o := telemetry.TracerOptions{Node: s.NodeID, Version: d.plan.Version, Ratio: s.Tracing.Ratio, Log: logs.For("function_proxy")}
	if to := s.Tracing.GRPC; to.Enable {
		o.Exporters = append(o.Exporters, telemetry.OverGRPC(to.Endpoint))
	}
	if to := s.Tracing.HTTP; to.Enable {
		o.Exporters = append(o.Exporters, telemetry.OverHTTP(to.Endpoint))
	}
	if s.Tracing.Log {
		o.Exporters = append(o.Exporters, telemetry.ToLog(logs))
	}
	d.tracer = telemetry.NewTracer(o)
	return d.open(ctx, "traces", d.tracer)
}
