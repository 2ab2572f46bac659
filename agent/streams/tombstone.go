package streams

// Deleting a durable stream whose node is down. The deletion leaves a tombstone in the registry, and a node that returns
// looks for tombstones before it serves its durable streams. A missing name alone deletes nothing, because a registry
// from a backup lacks the names of newer streams.

import (
	"context"
	"encoding/json"
	"time"

	"yr/pkg/yr"
	"yr/stream"
)

// keepTombstone is how long a tombstone outlasts the discarded stream, whose files are removed in the background.
const keepTombstone = time.Minute

// tombstones returns the registry's namespace for the deleted streams of one node. A tombstone holds the stream's
// last homeRecord.
func tombstones(node yr.Tag) string { return namespace + "-deleted-" + node.String() }

func errHomeDown(k stream.Key, node yr.Node) error {
	return yr.E("stream "+k.Name, yr.StreamWorkerLost, "it is kept on node %s, which is down; it will be there again with "+
		"that node. If the node is gone for good, `yr stream delete --tenant %s %q` gives up the elements and frees the name",
		node, k.Tenant, k.Name)
}

// deleteAbandoned frees the name of a stream whose node is down. It runs in the background.
func (n *Node) deleteAbandoned(ctx context.Context, k stream.Key) error {
	registry, name, op := n.opt.Registry, registryName(k), "delete stream "+k.Name
	record, found, err := registry.Find(ctx, k.Tenant, namespace, name)
	if err != nil || !found {
		return yr.Wrap(op, yr.Communication, err)
	}
	inUse := yr.E(op, yr.StreamInUse, "it has just come back, or was created again; try again")
	var home homeRecord
	if json.Unmarshal(record, &home) != nil || home.isReplicated() || !registry.Gone(ctx, home.Node, home.Tag) {
		return inUse
	}
	earlier, written, err := registry.Claim(ctx, k.Tenant, tombstones(home.Tag), name, record)
	if err == nil && !written {
		written, err = registry.Replace(ctx, k.Tenant, tombstones(home.Tag), name, earlier, record)
	}
	if err != nil {
		return yr.Wrap(op, yr.Communication, err)
	}
	// A node that has returned by now may have missed the tombstone. A node that returns later will find it.
	if !written || !registry.Gone(ctx, home.Node, home.Tag) {
		return inUse
	}
	if err := registry.Drop(ctx, k.Tenant, namespace, name, record); err != nil {
		return yr.Wrap(op, yr.Communication, err)
	}
	record, found, err = registry.Find(ctx, k.Tenant, namespace, name)
	if found && isHome(record, home.Tag) { // the node has renewed its claim before the Drop
		return inUse
	}
	return yr.Wrap(op, yr.Communication, err)
}

func isHome(record []byte, node yr.Tag) bool {
	var home homeRecord
	return json.Unmarshal(record, &home) == nil && home.Tag == node && !home.isReplicated()
}

// CheckDeletions discards the durable streams that were deleted while this node was down. It is called after the
// journal is loaded, and when the node joins again. No endpoint is opened on a stream that has not been checked.
func (n *Node) CheckDeletions() {
	if n.opt.Registry == nil {
		return
	}
	n.checkRound++
	for _, k := range n.Keys() {
		if n.IsDurable(k) {
			n.unchecked[k] = true
		}
	}
	n.checkNext(n.checkRound)
}

// checkNext checks one stream at a time, so that other requests to the registry do not wait for all of them.
func (n *Node) checkNext(round int) {
	if round != n.checkRound {
		return
	}
	for k := range n.unchecked {
		n.check(k, func(err error) {
			if err == nil {
				n.checkNext(round)
				return
			}
			n.After(renewAgain, func() { n.checkNext(round) })
			n.wake()
		})
		return
	}
}

// verdict is what the registry says about a durable stream on this node.
type verdict struct {
	tombstone []byte // nil if no deletion was begun
	renewed   []byte // the stream's new record if that deletion did not finish
}

// check discards one stream if it was deleted, and then calls then.
func (n *Node) check(k stream.Key, then func(error)) {
	round := n.checkRound
	n.host.Background(k.Tenant, func(ctx context.Context) func() {
		v, err := n.lookUpDeletion(ctx, k)
		return func() {
			if v.renewed != nil && n.Has(k) {
				n.records[k] = v.renewed
			}
			if err == nil && round == n.checkRound && n.unchecked[k] {
				delete(n.unchecked, k)
				n.applyVerdict(k, v)
			}
			then(yr.Wrap("stream "+k.Name, yr.Communication, err))
		}
	})
}

// lookUpDeletion runs in the background. If a deletion has not freed the name yet, it renews the claim, so that
// the deletion fails.
func (n *Node) lookUpDeletion(ctx context.Context, k stream.Key) (verdict, error) {
	registry, name := n.opt.Registry, registryName(k)
	tombstone, found, err := registry.Find(ctx, k.Tenant, tombstones(n.opt.Tag), name)
	if err != nil || !found {
		return verdict{}, err
	}
	v := verdict{tombstone: tombstone}
	old, _, err := registry.Find(ctx, k.Tenant, namespace, name)
	if err != nil || !isHome(old, n.opt.Tag) {
		return v, err
	}
	record := homeRecord{V: 1, Node: n.opt.Node, Tag: n.opt.Tag, Durable: true, Claim: n.opt.Tag.NewID()}.encode()
	replaced, err := registry.Replace(ctx, k.Tenant, namespace, name, old, record)
	switch {
	case err != nil:
		return v, err
	case !replaced:
		return n.lookUpDeletion(ctx, k)
	}
	v.renewed = record
	return v, nil
}

func (n *Node) applyVerdict(k stream.Key, v verdict) {
	if v.tombstone == nil {
		return
	}
	if v.renewed == nil {
		n.opt.Log.Warn().Str("stream", k.Name).Msg("a durable stream was deleted while this node was down, and is discarded")
		n.records[k] = v.tombstone // leave must not drop a later claim
		n.Lose(k, yr.E("stream "+k.Name, yr.StreamWorkerLost, "it was deleted while its node, %s, was down; open it again", n.opt.Node))
		n.journal.Remove(k)
	}
	n.After(keepTombstone, func() {
		n.host.Background(k.Tenant, func(ctx context.Context) func() {
			// A tombstone that remains does no harm to a stream that has its name.
			_ = n.opt.Registry.Drop(ctx, k.Tenant, tombstones(n.opt.Tag), registryName(k), v.tombstone)
			return nil
		})
	})
	n.wake()
}

// DiscardTenant deletes this node's streams of a tenant that was removed while the node was down.
func (n *Node) DiscardTenant(tenant yr.Tenant) {
	for _, k := range n.Keys() {
		if k.Tenant != tenant || !n.Has(k) {
			continue
		}
		isDurable := n.IsDurable(k)
		n.Lose(k, yr.E("stream "+k.Name, yr.StreamWorkerLost, "its tenant was removed"))
		if isDurable {
			n.journal.Remove(k)
		}
	}
	n.wake()
}
