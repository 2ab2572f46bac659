package daemon

// Who votes in the records. Every registered master is a learner first, and gets its vote only if that leaves an odd
// number of voters: an even number survives no more losses than one fewer, and has one more master to lose.

import (
	"context"
	"errors"
	"slices"
	"time"

	"yr/gateway/api"
	"yr/pkg/cluster"
	"yr/pkg/datadir"
	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	tendEvery = time.Second
	// tendTimeout bounds one round of changes, for which an operator's change waits.
	tendTimeout = 10 * time.Second
	// othersTimeout is how long a new master that has done its part waits for the others to get their votes.
	othersTimeout = 15 * time.Second
)

// lockVoters admits one change of the voters at a time.
func (m *masters) lockVoters(ctx context.Context) (unlock func(), err error) {
	select {
	case m.changing <- struct{}{}:
		return func() { <-m.changing }, nil
	case <-ctx.Done():
		return nil, yr.Wrap("change the masters", yr.Communication, ctx.Err())
	}
}

func countVoters(members []durable.Member) (n int) {
	for _, m := range members {
		if m.Voter {
			n++
		}
	}
	return n
}

func findMember(members []durable.Member, node yr.Node) (durable.Member, bool) {
	at := slices.IndexFunc(members, func(m durable.Member) bool { return m.Node == node })
	if at < 0 {
		return durable.Member{}, false
	}
	return members[at], true
}

// tendMasters keeps this master's list of masters current, and on the leader also the voters.
func (d *Daemon) tendMasters(ctx context.Context) {
	m := d.masters
	for ; ctx.Err() == nil; retry.Sleep(ctx, tendEvery) {
		known, err := m.cluster.Facts().Masters(ctx)
		if err != nil {
			continue
		}
		var all, others []string
		for _, k := range known {
			if all = append(all, k.Address); k.Node != d.plan.Settings.NodeID {
				others = append(others, k.Address)
			}
		}
		if _, leading := (leadership{m}).Leading(); leading {
			err = d.tendAsLeader(ctx, known)
		} else if len(all) > 0 {
			m.list.Store(&all)
		}
		if len(all) > 0 {
			err = errors.Join(err, d.remember(func(m *datadir.Membership) { m.Masters = others }))
		}
		if err != nil && ctx.Err() == nil {
			logf("the list of masters could not be brought up to date: %v", err)
		}
	}
}

func (d *Daemon) tendAsLeader(ctx context.Context, known []cluster.Master) error {
	m := d.masters
	nodes, err := m.tendVoters(ctx, known)
	var addresses []string
	for _, n := range nodes {
		if n.Master && n.State != cluster.NodeLeft {
			addresses = append(addresses, n.Address)
		}
	}
	if len(addresses) > 0 {
		m.list.Store(&addresses)
	}
	for _, n := range nodes {
		if n.State == cluster.NodeLeft && m.revived[n.ID] < n.Incarnation {
			m.revived[n.ID] = n.Incarnation
			d.recover(ctx, n) // what outlives it goes on here
		}
	}
	return err
}

// tendVoters makes every living master a member of the records, and returns the nodes that it has read.
func (m *masters) tendVoters(ctx context.Context, known []cluster.Master) ([]cluster.NodeRecord, error) {
	ctx, cancel := context.WithTimeout(ctx, tendTimeout)
	defer cancel()
	unlock, err := m.lockVoters(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	nodes, err := m.cluster.Nodes().List(ctx)
	if err != nil {
		return nil, err
	}
	members, err := m.records.Members()
	if err != nil {
		return nodes, err
	}
	var learners []cluster.NodeRecord
	var errs []error
	for _, n := range nodes {
		if !n.Master || n.State != cluster.NodeAlive {
			continue
		}
		// The registry names a master before the records do, so a master that it does not name has never voted.
		member, isMember := findMember(members, n.ID)
		var err error
		if !isMember || !slices.ContainsFunc(known, func(k cluster.Master) bool { return k.Node == n.ID && k.Address == n.Address }) {
			err = m.cluster.Facts().PutMaster(ctx, cluster.Master{Node: n.ID, Name: string(n.ID), Address: n.Address})
		}
		if err == nil && member.Address != n.Address {
			err = m.records.AddLearner(ctx, n.ID, n.Address)
		}
		if errs = append(errs, err); err == nil && !member.Voter {
			learners = append(learners, n)
		}
	}
	return nodes, errors.Join(append(errs, m.promote(ctx, learners, countVoters(members)))...)
}

// promote gives votes to learners that have caught up: to one if the voters are even in number, and to the rest in pairs.
func (m *masters) promote(ctx context.Context, learners []cluster.NodeRecord, voters int) error {
	mayPromote := func() bool { return len(learners) > voters%2 }
	if !mayPromote() {
		return nil
	}
	learners = slices.DeleteFunc(learners, func(n cluster.NodeRecord) bool {
		ctx, cancel := context.WithTimeout(ctx, tendEvery)
		defer cancel()
		return m.records.CaughtUp(ctx, n.Address) != nil
	})
	for ; mayPromote(); learners, voters = learners[1:], voters+1 {
		if err := m.records.AddVoter(ctx, learners[0].ID, learners[0].Address); err != nil {
			return err
		}
	}
	return nil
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
	return d.askAnyMaster(ctx, others, forgetProtocol, self, &struct{}{})
}

// forgetVoter is the leader's side of giveUpFormerVote.
func (d *Daemon) forgetVoter(ctx context.Context, v emptyVoter) (none struct{}, err error) {
	const op = "replace a master"
	m := d.masters
	if _, leading := (leadership{m}).Leading(); !leading {
		return none, yr.E(op, yr.Communication, "this master does not lead; %s", yr.RecoveryAdvice)
	}
	unlock, err := m.lockVoters(ctx)
	if err != nil {
		return none, err
	}
	defer unlock()
	members, err := m.records.Members()
	if err != nil {
		return none, yr.E(op, yr.Communication, "%v", err)
	}
	if same, ok := findMember(members, v.Node); ok && same.Address != v.Address && d.runs(ctx, same.Node, same.Address) {
		return none, yr.E(op, yr.AlreadyRunning, "master %q runs at %s; give this one another values.node_id", same.Node, same.Address)
	}
	for _, former := range members {
		if former.Node != v.Node && former.Address != v.Address {
			continue
		}
		remove := m.removeVoter
		if former.Node == v.Node { // it may have registered already, and tendVoters is to add it again
			remove = m.records.RemoveVoter
		}
		if err = remove(ctx, former.Node); err == nil {
			err = m.cluster.Facts().DropMaster(ctx, former.Node)
		}
		if err != nil {
			return none, yr.E(op, yr.Communication, "%v", err) // the next leader is asked
		}
	}
	return none, nil
}

// removeVoter takes a master out of the records, and keeps tendVoters from adding it again. The voters are locked.
func (m *masters) removeVoter(ctx context.Context, node yr.Node) error {
	if err := m.cluster.Nodes().Demote(ctx, node); err != nil {
		return err
	}
	return m.records.RemoveVoter(ctx, node)
}

// checkRemoval refuses to remove a master without which the cluster would stop.
func checkRemoval(masters []api.MasterView, members []durable.Member, node yr.Node) error {
	if target, _ := findMember(members, node); !target.Voter {
		return nil
	}
	left, running := countVoters(members)-1, 0
	for _, v := range masters {
		if v.Node != node && v.State == "ready" {
			running++
		}
	}
	switch {
	case left == 0:
		return yr.E("remove master", yr.ParamInvalid, "%s is the only master that votes; the cluster would be gone", node)
	case running <= left/2:
		return yr.E("remove master", yr.ParamInvalid, "only %d of the other %d voters run, which is no majority; remove the lost masters first", running, left)
	}
	return nil
}

// masterViews joins the members of the records with what the leader knows of their nodes.
func masterViews(nodes []yr.NodeView, members []durable.Member) (views []api.MasterView) {
	for _, m := range members {
		if !slices.ContainsFunc(nodes, func(n yr.NodeView) bool { return n.ID == m.Node }) {
			nodes = append(nodes, yr.NodeView{ID: m.Node, Address: m.Address, State: "lost", Reason: "it was stopped, or is long gone"})
		}
	}
	for _, n := range nodes {
		member, isMember := findMember(members, n.ID)
		v := api.MasterView{Node: n.ID, Address: n.Address, Leader: n.Leader, State: "ready"}
		switch {
		case !isMember && (!n.Master || n.State == "lost"):
			continue
		case n.State == "lost":
			v.State, v.Reason = "lost", n.Reason
		case isMember && !member.Voter && isSpare(nodes, members, n.ID):
			v.State, v.Reason = "joining", "it has a copy of the data, and votes when one more master joins"
		case !member.Voter:
			v.State, v.Reason = "joining", "it does not vote yet"
		}
		views = append(views, v)
	}
	return views
}

// isSpare reports whether a learner has to wait for another master before it can vote.
func isSpare(nodes []yr.NodeView, members []durable.Member, node yr.Node) bool {
	return countVoters(members)%2 == 1 && !slices.ContainsFunc(nodes, func(n yr.NodeView) bool {
		member, _ := findMember(members, n.ID)
		return n.ID != node && n.Master && n.State != "lost" && !member.Voter
	})
}

// votes reports whether the node is a voter of the records, as far as this master knows.
func (m *masters) votes(node yr.Node) bool {
	if !m.isReady() {
		return false
	}
	members, _ := m.records.Members()
	self, _ := findMember(members, node)
	return self.Voter
}

// awaitVote waits until this master votes, or is a spare. Once the starts of three masters have returned, the cluster
// survives the loss of any one of them.
func (d *Daemon) awaitVote(ctx context.Context) error {
	m, node := d.masters, d.plan.Settings.NodeID
	if !m.isNew && m.votes(node) {
		return nil
	}
	d.waitFor("this master's vote, which it gets when it has copied the records")
	limited, cancel := context.WithTimeout(ctx, d.plan.Settings.StartTimeout)
	defer cancel()
	for began := time.Now(); limited.Err() == nil; retry.Sleep(limited, 20*time.Millisecond) {
		if m.isReady() && d.hasItsPlace(limited, time.Since(began) > othersTimeout) {
			return nil
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return yr.E("start", yr.DeadlineExceeded, "this master has not got its vote within %v; `yr masters list` on another node shows the masters", d.plan.Settings.StartTimeout)
}

// hasItsPlace reports whether the start of a master may return. With late it no longer waits for other masters' votes.
func (d *Daemon) hasItsPlace(ctx context.Context, late bool) bool {
	m, node := d.masters, d.plan.Settings.NodeID
	members, _ := m.records.Members()
	self, isMember := findMember(members, node)
	voters := countVoters(members)
	etcdVoters, etcdVote := voters, self.Voter
	if etcd := m.cluster.Member(); etcd != nil {
		etcdVoters, etcdVote, _ = etcd.Voters(ctx)
	}
	settled := voters%2 == 1 && voters == etcdVoters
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
	if err != nil || !isSpare(nodes, members, node) {
		return false
	}
	d.warn("this master keeps a copy of the data, and votes when one more master has joined")
	return true
}
