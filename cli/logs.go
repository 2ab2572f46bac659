package cli

import (
	"context"
	"io"

	"yr/gateway/client"
	"yr/pkg/yr"
)

// Logs prints what the worker of an instance, call or worker ID has printed, or those of a
// deployed function, wherever in the cluster they ran. A living daemon knows which worker that is;
// after its end only the files of workers, by their own IDs, can be read.
func Logs(ctx context.Context, w Where, id string, tenant yr.Tenant, opt client.LogOptions, out *Output) error {
	return out.Relay(func(to io.Writer) error {
		plain := *out
		plain.Out = to
		return copyLogs(ctx, w, id, tenant, opt, &plain)
	})
}

func copyLogs(ctx context.Context, w Where, id string, tenant yr.Tenant, opt client.LogOptions, out *Output) error {
	if w.Address == "" && !opt.Timestamps {
		f, err := w.Find()
		if err != nil {
			return err
		}
		if !f.Alive() {
			return endedLogs(ctx, f.Dir.Logs(), id, opt, out)
		}
	}
	c, err := w.Ask()
	if err != nil {
		return err
	}
	defer c.Close()
	if opt.Timestamps {
		d := findDeployed(ctx, c, id, tenant)
		if len(d.functions) == 0 {
			return yr.E("logs", yr.ParamInvalid, "--since and --timestamps need a name of `yr list services`, and %.80q is none", id)
		}
		return timedLogs(ctx, c, d, opt, out)
	}
	err = c.Logs(ctx, id, opt, out.Out)
	if code := yr.CodeOf(err); code == yr.ObjectNotFound || code == yr.InstanceNotFound {
		if d := findDeployed(ctx, c, id, tenant); len(d.functions) > 0 {
			return serviceLogs(ctx, c, d, opt, out)
		}
	}
	return err
}
