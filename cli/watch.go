package cli

// yr deploy --watch.

import (
	"context"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"yr/gateway/client"
	"yr/pkg/packages"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// watchInterval is the minimum time between two scans of the files. For a large folder, the interval is five times a scan's duration.
const watchInterval = 50 * time.Millisecond

// Watch deploys whenever a file changes, and prints the logs of the instances, until ctx ends. A deployment that fails is reported, and the
// previous release keeps serving.
func Watch(ctx context.Context, w Where, opt DeployOptions, out *Output) error {
	e, u, err := opt.target()
	if err != nil {
		return err
	}
	if info, err := os.Stat(e.folder); err != nil || !info.IsDir() {
		return yr.E("deploy", yr.ParamInvalid, "--watch needs a folder of this machine, and %q is none", e.folder)
	}
	files := func() (packages.Tree, []string) {
		return packages.Tree{Folder: e.folder, Exclude: opt.Code.Exclude}, slices.Concat(opt.Variables.Files, opt.Code.Requirements)
	}
	return watch(ctx, w, u, out, files, func(outputs []string) error {
		opt.Code.Omitted = outputs
		return Deploy(ctx, w, opt, out)
	})
}

// WatchRelease is like Watch, for an application.
func WatchRelease(ctx context.Context, w Where, opt ReleaseOptions, out *Output) error {
	p, id, err := opt.project()
	if err != nil {
		return err
	}
	opt.Name = id.Name // an edit of the name must not replace another application
	files := func() (packages.Tree, []string) { return p.Tree, slices.Concat(opt.Variables.Files, p.Inputs) }
	allServices := yr.URN{Tenant: id.Tenant, Name: yr.ServiceName(id.Name, "")}
	return watch(ctx, w, allServices, out, files, func(outputs []string) error {
		edited, _, err := opt.project()
		if err != nil {
			return err
		}
		p, opt.omitted = edited, outputs
		return Release(ctx, w, opt, out)
	})
}

// watch follows the logs of u, and calls deploy after each change of the files. outputs are the files to which the command prints.
func watch(ctx context.Context, w Where, u yr.URN, out *Output, files func() (packages.Tree, []string), deploy func(outputs []string) error) error {
	c, err := w.Ask()
	if err != nil {
		return err
	}
	defer c.Close()
	scanner := changeScanner{out: out, banner: "watching for changes since " + time.Now().Format(time.DateTime)}
	out.Printf("%s\n", scanner.banner)
	var following sync.WaitGroup
	defer following.Wait()
	following.Go(func() { followLogs(ctx, c, u, out) })

	var deployed, previous map[string]fileState
	for pause := time.Duration(0); retry.Sleep(ctx, pause); {
		began := time.Now()
		state := scanner.scan(files())
		pause = max(watchInterval, 5*time.Since(began))
		for _, path := range scanner.outputs {
			delete(deployed, path)
		}
		settled := maps.Equal(state, previous) // an editor may save in several steps
		if settled && (deployed == nil || !maps.Equal(state, deployed)) {
			deployed = state
			if err := deploy(scanner.outputs); err != nil && ctx.Err() == nil {
				out.Warnf("%s", err.Error())
				out.Notef("Nothing was changed; save a file to try again.\n")
			}
		}
		previous = state
	}
	return nil
}

// followLogs prints what instances print from now on, also over a restart of the node.
func followLogs(ctx context.Context, c *client.Client, u yr.URN, out *Output) {
	for ok := true; ok; ok = retry.Sleep(ctx, newInstancesEvery) {
		if err := serviceLogs(ctx, c, deployed{URN: u}, client.LogOptions{Follow: true}, out); err != nil {
			out.Debugf("the logs cannot be read: %v", err)
		}
	}
}
