package daemon

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"yr/agent"
	"yr/gateway/api"
	"yr/gateway/httpapi"
	"yr/master/slots"
	"yr/master/voters"
	"yr/pkg/backupset"
	"yr/pkg/cluster"
	"yr/pkg/credential"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// commands are what people ask of the cluster through the gateway of a node.
type commands struct{ d *Daemon }

var _ api.Cluster = commands{}

func (c commands) Nodes(ctx context.Context) ([]yr.NodeView, error) { return c.d.client.Nodes(ctx) }

func (c commands) DataSystem() (yr.DataView, error) {
	m := c.d.client.Slots()
	if m == nil {
		return yr.DataView{}, yr.E("show the slots", yr.Communication, "this node has just started and has not heard of them; ask again in a second")
	}
	v := slots.View(m)
	for i, w := range v.Workers {
		v.Workers[i].SecondCopies = m.SecondCopiesOn(w.Node)
	}
	v.SecondLevel = c.d.second.View()
	return v, nil
}

func (c commands) SetCordoned(ctx context.Context, node yr.Node, cordoned bool) error {
	return c.d.client.SetCordoned(ctx, node, cordoned)
}

func (c commands) Drain(ctx context.Context, node yr.Node, timeout time.Duration) error {
	return c.d.client.Drain(ctx, node, timeout)
}

func (c commands) Evict(ctx context.Context, node yr.Node) error { return c.d.client.Evict(ctx, node) }

func (c commands) GiveUp(ctx context.Context, node yr.Node) error {
	return c.d.client.GiveUp(ctx, node)
}

func (c commands) Leave(ctx context.Context) error { return c.d.client.Leave(ctx) }

// master is this node's mastership; the commands about masters are put to the leader.
func (c commands) master(op string) (*masters, error) {
	if c.d.masters == nil {
		return nil, yr.E(op, yr.ParamInvalid, "node %s is no master; ask one", c.d.plan.Settings.NodeID)
	}
	return c.d.masters, nil
}

func (c commands) Masters(ctx context.Context) (list []httpapi.MasterView, err error) {
	views, err := c.masterViews(ctx)
	for _, v := range views {
		list = append(list, httpapi.MasterView(v))
	}
	return list, err
}

func (c commands) masterViews(ctx context.Context) ([]voters.View, error) {
	m, err := c.master("list masters")
	if err != nil {
		return nil, err
	}
	nodes, err := c.d.client.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	records, err := m.cluster.Nodes().List(ctx)
	if err != nil {
		return nil, err
	}
	for i, n := range nodes { // the leader's table lacks a removal until the node's state changes
		isDemoted := slices.ContainsFunc(records, func(r cluster.NodeRecord) bool { return r.ID == n.ID && !r.Master })
		nodes[i].Master = n.Master && !isDemoted
	}
	members, err := m.records.Members()
	return voters.Views(nodes, members), err
}

// RemoveMaster also finishes a removal that was interrupted after it had taken the master's votes.
func (c commands) RemoveMaster(ctx context.Context, node yr.Node) error {
	views, err := c.masterViews(ctx)
	if err != nil {
		return err
	}
	nodes, err := c.d.client.Nodes(ctx)
	if err != nil {
		return err
	}
	if err := c.d.masters.voters.Remove(ctx, node, views); err != nil {
		isListed := slices.ContainsFunc(views, func(v voters.View) bool { return v.Node == node })
		wasInterrupted := yr.CodeOf(err) == yr.ParamInvalid && !isListed && c.hasCredentialOfMaster(ctx, node)
		if !wasInterrupted {
			return err
		}
	}
	if at := slices.IndexFunc(nodes, func(n yr.NodeView) bool { return n.ID == node }); at >= 0 {
		c.giveUpUnlessRunning(ctx, nodes[at])
	}
	if c.d.credentials == nil {
		return nil
	}
	if _, err := c.d.credentials.Depart(ctx, node, credential.Departure{}); err != nil {
		return fmt.Errorf("node %s is no master any more, but keeps its credential; run `yr credentials revoke %[1]s`: %w", node, err)
	}
	return nil
}

func (c commands) hasCredentialOfMaster(ctx context.Context, node yr.Node) bool {
	if c.d.credentials == nil {
		return false
	}
	holders, err := c.d.credentials.Holders(ctx)
	isOfMaster := func(h credential.Holder) bool { return h.Node == node && h.Master && !h.Leaving }
	return err == nil && slices.ContainsFunc(holders.Items, isOfMaster)
}

// giveUpUnlessRunning waits for a master that has only just failed, because the leader still counts its last heartbeat.
// If the leader keeps refusing, the node's own timeout gives it up.
func (c commands) giveUpUnlessRunning(ctx context.Context, removed yr.NodeView) {
	const patience, interval = 15 * time.Second, 250 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if c.d.client.GiveUp(ctx, removed.ID) == nil || removed.State == yr.NodeLost {
		return
	}
	for !c.d.runs(ctx, removed.ID, removed.Address) && retry.Sleep(ctx, interval) {
		if c.d.client.GiveUp(ctx, removed.ID) == nil {
			return
		}
	}
}

func (c commands) Backup(ctx context.Context, w io.Writer, local bool, base backupset.Base) error {
	if _, err := c.master("back up"); err != nil {
		return err
	}
	return c.d.writeBackup(ctx, w, local, base)
}

// recover is told of every node that was declared unreachable or dead, on the leader: what
// outlives its node begins again here.
func (d *Daemon) recover(ctx context.Context, dead cluster.NodeRecord) {
	d.whenReady(func(a *agent.Agent) {
		for ctx.Err() == nil {
			err := a.Revive(ctx, dead)
			if err == nil {
				return
			}
			logf("the instances of node %s could not be made anew, trying again: %v", dead.ID, err)
			retry.Sleep(ctx, time.Second)
		}
	})
}
