package daemon

import (
	"context"
	"net"

	"yr/gateway/parts"
	"yr/workloads/applications"
	"yr/workloads/tasks/controller"
)

// newApplications completes the options with the node's tasks and actors. It returns nil on a node without workloads.
func (d *Daemon) newApplications(opt applications.Options, tasks *controller.Elector) *applications.Applications {
	if d.owner == nil {
		return nil
	}
	dial := func(ctx context.Context, address string) (net.Conn, error) { return d.peers.Dial(ctx, address, "http") }
	opt.Member, opt.Workers, opt.Packages, opt.Folders = d.owner, d.workers, d.packages, d.folders
	opt.Parts = parts.New(parts.Options{Workers: d.workers, Tasks: tasks, Actors: d.actors.Load(), Dial: dial})
	if d.launcher != nil {
		opt.ChangedFiles = d.launcher.ChangedFiles
	}
	return applications.New(opt)
}

// releasePackages returns the packages of the kept releases of applications.
func (d *Daemon) releasePackages() []string {
	if d.records == nil {
		return nil
	}
	uris, _ := applications.Packages(context.Background(), d.records) // the next renewal is in an hour
	return uris
}
