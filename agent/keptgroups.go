package agent

// Taking over the records of detached resource groups, which lie among those of kept instances.

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/agent/route"
	"yr/pkg/cluster"
	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// restoreInterval is the time between two attempts of restoreGroups.
const restoreInterval = 100 * time.Millisecond

// restoreGroups gives a restarted daemon its detached groups while it recovers, so that their workers can stay.
func (a *Agent) restoreGroups(ctx context.Context, self cluster.NodeRecord) {
	defer a.router.GroupsRestored()
	ctx, cancel := context.WithTimeout(ctx, route.RecoveryTimeout)
	defer cancel()
	for ctx.Err() == nil && a.reviveGroups(ctx, self) != nil {
		retry.Sleep(ctx, restoreInterval)
	}
}

func (a *Agent) reviveGroups(ctx context.Context, lost cluster.NodeRecord) error {
	for r, err := range durable.All(ctx, a.opt.Records, keptPrefix) {
		m := &wirepb.KeptInstance{}
		if err == nil && proto.Unmarshal(r.Value, m) == nil && m.GetGroup() != nil && writtenBefore(m, lost) {
			err = a.reviveGroup(ctx, r, m)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// reviveGroup takes a group over without its bundles on dead nodes, which would never respond.
func (a *Agent) reviveGroup(ctx context.Context, r durable.Record, m *wirepb.KeptInstance) (err error) {
	leader := others{client: a.opt.Client}
	for _, b := range m.GetGroup().GetBundles() {
		if node := yr.Node(b.GetNode()); node != "" && node != a.opt.Node && leader.Gone(ctx, node) {
			b.Node = ""
		}
	}
	if r.Value, err = proto.Marshal(m); err != nil {
		return err
	}
	return a.claimAndRevive(ctx, r)
}
