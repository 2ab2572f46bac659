package daemon

import (
	"context"
	"net"

	"github.com/rs/zerolog"

	"yr/gateway/parts"
	"yr/gateway/spawn"
	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/workloads/applications"
	"yr/workloads/tasks/controller"
	"yr/workloads/triggers"
)

// newApplications completes the options with the node's tasks and actors. It returns nil on a node without workloads.
func (d *Daemon) newApplications(opt applications.Options, tasks *controller.Elector) (*applications.Applications, *triggers.Triggers) {
	if d.owner == nil {
		return nil, nil
	}
	dial := func(ctx context.Context, address string) (net.Conn, error) { return d.peers.Dial(ctx, address, "http") }
	deployer := parts.New(parts.Options{Workers: d.workers, Tasks: tasks, Actors: d.actors.Load(), Dial: dial})
	opt.Member, opt.Workers, opt.Packages, opt.Folders = d.owner, d.workers, d.packages, d.folders
	opt.Parts, opt.Triggers = deployer, d.newTriggers(deployer, opt.Log)
	if d.launcher != nil {
		opt.ChangedFiles = d.launcher.ChangedFiles
	}
	return applications.New(opt), opt.Triggers
}

func (d *Daemon) newTriggers(deployer *parts.Deployer, log zerolog.Logger) *triggers.Triggers {
	clients := d.newClients()
	d.closers = append(d.closers, closer{"sessions of triggers", clients.Close})
	return triggers.New(triggers.Options{
		Member: d.owner, Actors: d.actors.Load(), StartTasks: deployer.StartTasks, DecodeCloudEvent: spawn.DecodeCloudEvent,
		Streams: func(ctx context.Context, tenant yr.Tenant) (*datasystem.Client, error) {
			client, err := clients.ForTenant(ctx, tenant)
			if err != nil {
				return nil, err
			}
			return client.Data(), nil
		},
		Log: log,
	})
}

// releasePackages returns the packages of the kept releases of applications.
func (d *Daemon) releasePackages() []string {
	if d.records == nil {
		return nil
	}
	uris, _ := applications.Packages(context.Background(), d.records) // the next renewal is in an hour
	return uris
}
