//go:build linux && !client

package cli

import (
	"context"
	"fmt"
	"time"

	"yr/gateway/client"
	"yr/pkg/credential"
	"yr/pkg/keyring"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// Leave takes this node out of its cluster in order: what runs here may end
// first, the cluster is told, the daemon is stopped.
func Leave(ctx context.Context, f *session.File, timeout time.Duration, mayReturn bool, out *Output) error {
	if f.Mode != "agent" {
		return yr.E("leave", yr.ParamInvalid,
			"this node is a master, and the cluster needs it; `yr masters remove %s` takes its vote, and `yr stop` ends it then", f.Node)
	}
	c := client.Unix(f.APISocket)
	defer c.Close()
	if timeout > 0 {
		err := drain(ctx, c, f.Node, timeout, out)
		switch {
		case yr.CodeOf(err) == yr.DeadlineExceeded:
			return fmt.Errorf("%w\nThe node stays cordoned. `yr leave --timeout 0s` leaves and gives up what is there, `yr uncordon %s` stays", err, f.Node)
		case err != nil:
			return err
		}
	}
	plan, err := session.ReadPlan(f.Dir.Plan())
	if err != nil {
		return err
	}
	departed, err := c.Depart(ctx, credential.Departure{KeyIsErased: mayReturn})
	if err != nil && plan.Settings.Data == nil {
		out.Warnf("the node's credential may still be valid (%v); run `yr credentials revoke %s` on another node", err, f.Node)
	}
	if mayReturn { // before the stop, because a container ends with its daemon, and this command with it
		if err := keyring.DiscardKey(plan.Settings.DataDir); err != nil {
			return err
		}
	}
	if err := Stop(f, false, out); err != nil || !departed.Revoked {
		return err
	}
	out.Printf("The node's credential is revoked.\n%s\n", rotateAdvice)
	return keyring.Erase(plan.Settings.DataDir)
}
