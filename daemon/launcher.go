package daemon

import (
	"context"
	"os"
	"path/filepath"

	"yr/agent/launch"
	"yr/pkg/packages"
	"yr/pkg/telemetry"
	"yr/pkg/yr"
	pythonsdk "yr/sdk/python"
)

// openLauncher opens the launcher of workers. Its callbacks use the agent and the packages, which are opened later.
func (d *Daemon) openLauncher(ctx context.Context, logs *telemetry.Logs) (Launcher, error) {
	p, s := d.plan, &d.plan.Settings
	d.tenantSockets.d = d
	if err := d.open(ctx, "sockets of tenants", &d.tenantSockets); err != nil {
		return nil, err
	}
	launcher, err := d.newLauncher(launch.Options{
		Socket: p.Dir.Socket(), SocketOf: d.tenantSockets.socketOf, LogDir: p.Dir.Logs(), RunDir: p.Dir.Workers(),
		Env: workerEnv(os.Environ(), s), Log: logs.For("function_agent"), Logs: s.WorkerLogs,
		SharedDirs: filepath.Join(s.DataDir, "shared"), Space: d.space,
		Unpack: func(ctx context.Context, t yr.Tenant, uri string, owner packages.Owner) (string, error) {
			return d.packages.DirFor(ctx, t, uri, owner)
		},
		Memory:    memoryLeft(s),
		OnStarted: func(worker yr.ID, pid int, err error) { d.agent.WorkerStarted(worker, pid, err) },
		OnWaiting: func(worker yr.ID, why string) { d.agent.WorkerWaits(worker, why) },
		OnExit:    func(e launch.Exit) { d.agent.WorkerExited(e) },
	})
	if err != nil {
		return nil, err
	}
	if err := d.open(ctx, "launcher", launcher); err != nil {
		return nil, err
	}
	if program := os.Getenv("YR_PYTHON"); program != "" && s.Data == nil { // the interpreter is known, so it can be started early
		launcher.Warm(yr.DefaultTenant, "python", program, nil)
	}
	return launcher, nil
}

func (d *Daemon) newLauncher(o launch.Options) (_ Launcher, err error) {
	if d.host.Launcher != nil {
		return d.host.Launcher(o), nil
	}
	s, sdk := &d.plan.Settings, ""
	if s.Data == nil { // a service of the data system starts no workers
		if sdk, err = pythonsdk.Extract(filepath.Join(s.DataDir, "sdk")); err != nil {
			return nil, yr.Wrap("unpack the Python SDK", yr.DiskFailed, err)
		}
		if o.Tenants, err = d.tenantOptions(o.Env, sdk); err != nil {
			return nil, err
		}
		if err := d.openContainment(&o); err != nil {
			return nil, err
		}
	}
	o.Languages = languages(s, sdk, d.plan.Version, d.space)
	d.launcher = launch.New(o)
	return d.launcher, nil
}
