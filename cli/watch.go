package cli

// yr deploy --watch.

import (
	"context"
	"fmt"
	"os"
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
	c, err := w.Ask()
	if err != nil {
		return err
	}
	defer c.Close()
	var following sync.WaitGroup
	defer following.Wait()
	following.Go(func() { followLogs(ctx, c, u, out) })

	deployed, previous := "", ""
	for pause := time.Duration(0); retry.Sleep(ctx, pause); {
		began := time.Now()
		state, err := packages.Fingerprint(e.folder, opt.Code.Exclude...)
		if err != nil {
			state = err.Error() // the deployment reports it
		}
		pause = max(watchInterval, 5*time.Since(began))
		if state == previous && state != deployed { // an editor may save in several steps
			if deployed = state; !redeploy(ctx, w, opt, out) {
				fmt.Fprintln(out.Err, "Nothing was changed; save a file to try again.")
			}
		}
		previous = state
	}
	return nil
}

func redeploy(ctx context.Context, w Where, opt DeployOptions, out *Output) (ok bool) {
	err := Deploy(ctx, w, opt, out)
	if err != nil && ctx.Err() == nil {
		out.Warnf("%s", Plain(err.Error()))
		return false
	}
	return true
}

// followLogs prints what instances print from now on, also over a restart of the node.
func followLogs(ctx context.Context, c *client.Client, u yr.URN, out *Output) {
	for ok := true; ok; ok = retry.Sleep(ctx, newInstancesEvery) {
		if err := serviceLogs(ctx, c, u, client.LogOptions{Follow: true}, out); err != nil {
			out.Debugf("the logs cannot be read: %v", err)
		}
	}
}
