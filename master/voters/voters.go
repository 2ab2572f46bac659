// Package voters decides which masters vote in the records. Every registered master is a learner first, and gets its vote
// only if that leaves an odd number of voters: an even number survives no more losses than one fewer, and has one more master to lose.
package voters

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"yr/pkg/cluster"
	"yr/pkg/durable/engine"
	"yr/pkg/yr"
)

const (
	// reconcileTimeout bounds one round of changes, for which an operator's change waits.
	reconcileTimeout = 10 * time.Second
	// catchUpTimeout is how long a round waits for a learner to catch up.
	catchUpTimeout = time.Second
)

// Reconciler changes the voters. Only the leader may call its methods.
type Reconciler struct {
	self     yr.Node
	cluster  *cluster.Cluster
	records  *engine.Group
	changing chan struct{} // holds a value while the voters are being changed
}

// New returns the Reconciler of the master self.
func New(self yr.Node, registry *cluster.Cluster, records *engine.Group) *Reconciler {
	return &Reconciler{self: self, cluster: registry, records: records, changing: make(chan struct{}, 1)}
}

// lock admits one change of the voters at a time.
func (r *Reconciler) lock(ctx context.Context) (unlock func(), err error) {
	select {
	case r.changing <- struct{}{}:
		return func() { <-r.changing }, nil
	case <-ctx.Done():
		return nil, yr.Wrap("change the masters", yr.Communication, ctx.Err())
	}
}

// Reconcile makes every living master a member of the records, and returns the nodes that it has read.
func (r *Reconciler) Reconcile(ctx context.Context, known []cluster.Master) ([]cluster.NodeRecord, error) {
	ctx, cancel := context.WithTimeout(ctx, reconcileTimeout)
	defer cancel()
	unlock, err := r.lock(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	nodes, err := r.cluster.Nodes().List(ctx)
	if err != nil {
		return nil, err
	}
	members, err := r.records.Members()
	if err != nil {
		return nodes, err
	}
	var learners []cluster.NodeRecord
	var errs []error
	for _, n := range nodes {
		if !n.Master || !n.Life().IsReachable() {
			continue
		}
		// The registry names a master before the records do, so a master that it does not name has never voted.
		member, isMember := Find(members, n.ID)
		var err error
		if !isMember || !slices.ContainsFunc(known, func(k cluster.Master) bool { return k.Node == n.ID && k.Address == n.Address }) {
			err = r.cluster.Facts().PutMaster(ctx, cluster.Master{Node: n.ID, Name: string(n.ID), Address: n.Address})
		}
		if err == nil && member.Address != n.Address {
			err = r.records.AddLearner(ctx, n.ID, n.Address)
		}
		errs = append(errs, err)
		if err == nil && !member.Voter {
			learners = append(learners, n)
		}
	}
	return nodes, errors.Join(append(errs, r.promote(ctx, learners, Count(members)))...)
}

// promote gives votes to learners that have caught up: to one if the voters are even in number, and to the rest in pairs.
func (r *Reconciler) promote(ctx context.Context, learners []cluster.NodeRecord, voters int) error {
	mayPromote := func() bool { return len(learners) > voters%2 }
	if !mayPromote() {
		return nil
	}
	learners = slices.DeleteFunc(learners, func(n cluster.NodeRecord) bool {
		ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
		defer cancel()
		return r.records.CaughtUp(ctx, n.Address) != nil
	})
	for ; mayPromote(); learners, voters = learners[1:], voters+1 {
		if err := r.records.AddVoter(ctx, learners[0].ID, learners[0].Address); err != nil {
			return err
		}
	}
	return nil
}

// Forget removes the former membership of a master that has lost its records. runs reports whether a node runs at an address.
func (r *Reconciler) Forget(ctx context.Context, node yr.Node, address string, runs func(context.Context, yr.Node, string) bool) error {
	const op = "replace a master"
	unlock, err := r.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	members, err := r.records.Members()
	if err != nil {
		return yr.E(op, yr.Communication, "%v", err)
	}
	if same, ok := Find(members, node); ok && same.Address != address && runs(ctx, same.Node, same.Address) {
		return yr.E(op, yr.AlreadyRunning, "master %q runs at %s; give this one another values.node_id", same.Node, same.Address)
	}
	for _, former := range members {
		if former.Node != node && former.Address != address {
			continue
		}
		remove := r.removeVoter
		if former.Node == node { // it may have registered already, and Reconcile is to add it again
			remove = r.records.RemoveVoter
		}
		if err = remove(ctx, former.Node); err == nil {
			err = r.cluster.Facts().DropMaster(ctx, former.Node)
		}
		if err != nil {
			return yr.E(op, yr.Communication, "%v", err) // the next leader is asked
		}
	}
	return nil
}

// Remove takes a master's votes away, first in the records and then in the registry. views is the result of Views.
func (r *Reconciler) Remove(ctx context.Context, node yr.Node, views []View) (err error) {
	etcd, member := r.cluster.Member(), "" // a simulated registry has no etcd
	if etcd != nil {
		if member, err = r.etcdOf(ctx, node); err != nil {
			return err
		}
	}
	unlock, err := r.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	members, err := r.records.Members()
	if err != nil {
		return err
	}
	if err := checkRemoval(views, members, node); err != nil {
		return err
	}
	self := node == r.self
	if self { // a removed master can no longer write
		if err := r.cluster.Facts().DropMaster(ctx, node); err != nil {
			return err
		}
	}
	if err := r.removeVoter(ctx, node); err != nil {
		return err
	}
	if etcd != nil {
		err = etcd.RemoveMember(ctx, member)
	}
	switch {
	case self && errors.Is(err, cluster.ErrRemoved):
		return nil
	case self || err != nil:
		return err
	}
	return r.cluster.Facts().DropMaster(ctx, node)
}

// removeVoter takes a master out of the records, and keeps Reconcile from adding it again. The voters are locked.
func (r *Reconciler) removeVoter(ctx context.Context, node yr.Node) error {
	if err := r.cluster.Nodes().Demote(ctx, node); err != nil {
		return err
	}
	return r.records.RemoveVoter(ctx, node)
}

// etcdOf finds the etcd member of a master. A member that joined has the node's name.
// A configured member is found by the node's host.
func (r *Reconciler) etcdOf(ctx context.Context, node yr.Node) (name string, err error) {
	members, err := r.cluster.Member().Members(ctx)
	if err != nil {
		return "", err
	}
	known, err := r.cluster.Facts().Masters(ctx)
	if err != nil {
		return "", err
	}
	for _, v := range members {
		if v.Name == string(node) {
			return v.Name, nil
		}
	}
	for _, k := range known {
		host, _, _ := net.SplitHostPort(k.Address)
		for _, v := range members {
			if at, _, _ := net.SplitHostPort(v.Address); k.Node == node && at == host {
				return v.Address, nil
			}
		}
	}
	return "", yr.E("remove master", yr.ParamInvalid, "node %s is no master of this cluster; `yr masters list` shows them", node)
}
