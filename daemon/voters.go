package daemon

// The daemon's side of master/voters: the loop that reconciles the voters, and a starting master's wait for its vote.

import (
	"context"
	"errors"
	"slices"
	"time"

	"yr/master/voters"
	"yr/pkg/cluster"
	"yr/pkg/datadir"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	reconcileInterval = time.Second
	// othersTimeout is how long a new master that has done its part waits for the others to get their votes.
	othersTimeout = 15 * time.Second
)

// reconcileMasters keeps this master's list of masters current, and on the leader also the voters.
func (d *Daemon) reconcileMasters(ctx context.Context) {
	m := d.masters
	for ; ctx.Err() == nil; retry.SleepUntilTick(ctx, reconcileInterval) {
		known, err := m.cluster.Facts().Masters(ctx)
		if err != nil {
			continue
		}
		m.known.Store(&known)
		var all, others []string
		for _, k := range known {
			if all = append(all, k.Address); k.Node != d.plan.Settings.NodeID {
				others = append(others, k.Address)
			}
		}
		if _, leading := (leadership{m}).Leading(); leading {
			err = d.reconcileAsLeader(ctx, known)
		} else if len(all) > 0 {
			m.list.Store(&all)
		}
		if len(all) > 0 {
			err = errors.Join(err, d.membership.update(func(m *datadir.Membership) { m.Masters = others }))
		}
		if err != nil && ctx.Err() == nil {
			logf("the list of masters could not be brought up to date: %v", err)
		}
	}
}

func (d *Daemon) reconcileAsLeader(ctx context.Context, known []cluster.Master) error {
	m := d.masters
	nodes, err := m.voters.Reconcile(ctx, known)
	var addresses []string
	for _, n := range nodes {
		if n.Master && n.Life() != yr.NodeLeft {
			addresses = append(addresses, n.Address)
		}
	}
	if len(addresses) > 0 {
		m.list.Store(&addresses)
	}
	left := map[yr.Node]uint64{}
	for _, n := range nodes {
		if n.Life() != yr.NodeLeft {
			continue
		}
		left[n.ID] = n.Incarnation
		if m.revived[n.ID] < n.Incarnation {
			d.recover(ctx, n) // takes over the work that outlives the node
		}
	}
	if len(nodes) > 0 { // otherwise the registry was not read
		m.revived = left
	}
	return err
}

// giveUpFormerVote runs before empty records are opened. A voter that has forgotten its log and its vote could help
// elect a leader that lacks acknowledged writes, so the leader removes it first, and adds it again as a learner.
func (d *Daemon) giveUpFormerVote(ctx context.Context, known []cluster.Master) error {
	self := emptyVoter{Node: d.plan.Settings.NodeID, Address: d.address()}
	var others []string
	for _, k := range known {
		if k.Address != self.Address {
			others = append(others, k.Address)
		}
	}
	if !slices.ContainsFunc(known, func(k cluster.Master) bool { return k.Node == self.Node || k.Address == self.Address }) {
		return nil
	}
	if len(others) == 0 {
		return yr.E("open the records", yr.DiskFailed, "they are missing in %s, and no other master has them; restore a backup", d.plan.Settings.DataDir)
	}
	return d.caller.askAnyMaster(ctx, others, forgetProtocol, self, &struct{}{})
}

// forgetVoter is the leader's side of giveUpFormerVote.
func (d *Daemon) forgetVoter(ctx context.Context, v emptyVoter) (none struct{}, err error) {
	m := d.masters
	if _, leading := (leadership{m}).Leading(); !leading {
		return none, yr.E("replace a master", yr.Communication, "this master does not lead; %s", yr.RecoveryAdvice)
	}
	return none, m.voters.Forget(ctx, v.Node, v.Address, d.runs)
}

// votes reports whether the node is a voter of the records, as far as this master knows.
func (m *masters) votes(node yr.Node) bool {
	if !m.isReady() {
		return false
	}
	members, _ := m.records.Members()
	self, _ := voters.Find(members, node)
	return self.Voter
}

// awaitVote waits until this master votes, or is a spare. Once the starts of three masters have returned, the cluster
// survives the loss of any one of them.
func (d *Daemon) awaitVote(ctx context.Context) error {
	m, node := d.masters, d.plan.Settings.NodeID
	if !m.isNew && m.votes(node) {
		return nil
	}
	d.waiting.waitFor("this master's vote, which it gets when it has copied the records")
	limited, cancel := context.WithTimeout(ctx, d.plan.Settings.StartTimeout)
	defer cancel()
	for began := time.Now(); limited.Err() == nil; retry.Sleep(limited, 20*time.Millisecond) {
		if m.isReady() && d.voteSettled(limited, time.Since(began) > othersTimeout) {
			return nil
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return yr.E("start", yr.DeadlineExceeded, "this master has not got its vote within %v; `yr masters list` on another node shows the masters", d.plan.Settings.StartTimeout)
}

// voteSettled reports whether the start of a master may return. With late it no longer waits for other masters' votes.
func (d *Daemon) voteSettled(ctx context.Context, late bool) bool {
	m, node := d.masters, d.plan.Settings.NodeID
	members, _ := m.records.Members()
	self, isMember := voters.Find(members, node)
	count := voters.Count(members)
	etcdVoters, etcdVote := count, self.Voter
	if etcd := m.cluster.Member(); etcd != nil {
		etcdVoters, etcdVote, _ = etcd.Voters(ctx)
	}
	settled := count%2 == 1 && count == etcdVoters
	switch {
	case !isMember || !settled && !late:
		return false
	case self.Voter:
		if etcdVote && !settled {
			d.warn("the other masters do not all vote yet; `yr masters list` shows them")
		}
		return etcdVote
	}
	nodes, err := d.client.Nodes(ctx)
	if err != nil || !voters.IsSpare(nodes, members, node) {
		return false
	}
	d.warn("this master keeps a copy of the data, and votes when one more master has joined")
	return true
}
