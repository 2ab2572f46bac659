package agent

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/pkg/cluster"
	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// keeper keeps detached instances in the records.
type keeper struct {
	store durable.Store
	node  yr.Node
	stamp func(record []byte) []byte
}

// keptPrefix begins the keys of kept instances.
const keptPrefix = "agent/instances/"

// Keep is conditional, because the write of a node that was cut off can arrive after the instance was revived elsewhere.
func (k keeper) Keep(ctx context.Context, id yr.ID, record []byte, previous yr.Node) error {
	for key := keptPrefix + id.String(); ; {
		stored, found, err := k.store.Get(ctx, key)
		var m wirepb.KeptInstance
		if err := cmp.Or(err, proto.Unmarshal(stored.Value, &m)); err != nil {
			return err
		}
		if home := yr.Node(m.GetNode()); found && home != k.node && home != previous {
			return yr.E("keep instance", yr.InstanceDuplicated, "node %s has taken it over", home)
		}
		if _, written, err := durable.CompareAndSet(ctx, k.store, key, stored.Revision, k.stamp(record)); written || err != nil {
			return err
		}
	}
}

func (k keeper) Drop(ctx context.Context, id yr.ID) error {
	return durable.Delete(ctx, k.store, keptPrefix+id.String())
}

func (k keeper) Find(ctx context.Context, id yr.ID) (record []byte, ok bool, err error) {
	r, ok, err := k.store.Get(ctx, keptPrefix+id.String())
	return r.Value, ok, err
}

// Revive makes the kept instances of a dead or unreachable node anew, with this node as their
// home: the leader's own, which others find by their records. It may be called again.
// Records that the node has written since its return are left alone.
func (a *Agent) Revive(ctx context.Context, lost cluster.NodeRecord) error {
	if err := a.router.AwaitRecovery(ctx); err != nil { // surviving workers bring their instances back
		return err
	}
	from, end := keptPrefix, durable.PrefixEnd(keptPrefix)
	for {
		page, err := a.opt.Records.Range(ctx, from, end, 0)
		if err != nil {
			return err
		}
		for _, r := range page.Records {
			from = r.Key + "\x00"
			m := &wirepb.KeptInstance{}
			if err := proto.Unmarshal(r.Value, m); err != nil {
				a.opt.Log.Error().Err(err).Str("instance", strings.TrimPrefix(r.Key, keptPrefix)).Msg("the record of an instance cannot be read")
				continue
			}
			if !writtenBefore(m, lost) || a.router.HasInstance(m.GetCreate().GetInstanceId()) {
				continue
			}
			if m.GetGroup() != nil {
				if err := a.reviveGroup(ctx, r, m); err != nil {
					return err
				}
				continue
			}
			if m.GetRestarts() >= m.GetCreate().GetOptions().GetRecoverRetryTimes() {
				if mayReturn(lost) {
					continue
				}
				a.opt.Log.Warn().Str("instance", strings.TrimPrefix(r.Key, keptPrefix)).Msg("an instance of a lost node has used up its restarts")
				if err := durable.Delete(ctx, a.opt.Records, r.Key); err != nil {
					return err
				}
				continue
			}
			if err := a.claimAndRevive(ctx, r); err != nil {
				return err
			}
		}
		if !page.More {
			return nil
		}
	}
}

func mayReturn(node cluster.NodeRecord) bool {
	return node.Life() == yr.NodeUnreachable
}

// writtenBefore reports whether a node wrote an instance's record before the leader's verdict about that node.
func writtenBefore(m *wirepb.KeptInstance, verdict cluster.NodeRecord) bool {
	node := string(verdict.ID)
	incarnation := m.GetIncarnations()[node]
	hasReturned := mayReturn(verdict) && incarnation == verdict.Incarnation && m.GetOutages()[node] >= verdict.Outages
	return m.GetNode() == node && incarnation <= verdict.Incarnation && !hasReturned
}

// claimAndRevive takes the record first, because the leader and a home that has returned may both want the instance.
func (a *Agent) claimAndRevive(ctx context.Context, r durable.Record) error {
	_, claimed, err := durable.CompareAndSet(ctx, a.opt.Records, r.Key, r.Revision, a.opt.stampRecord(r.Value))
	switch {
	case err != nil:
		a.reviveOwnLater() // the record may name this node all the same
		return err
	case !claimed:
		return yr.E("revive "+r.Key, yr.Communication, "its record has changed meanwhile")
	}
	return a.router.Revive(r.Value)
}

// stampRecord makes an instance's record name this node and its incarnation. In Protobuf, appended fields win.
func (o *Options) stampRecord(record []byte) []byte {
	m := &wirepb.KeptInstance{Node: string(o.Node)}
	if o.Client != nil {
		m.Incarnations = map[string]uint64{m.GetNode(): o.Client.Incarnation()}
		m.Outages = map[string]uint64{m.GetNode(): o.Client.Outages()}
	}
	stamped, _ := proto.MarshalOptions{}.MarshalAppend(slices.Clip(record), m) // a node's name is valid text
	return stamped
}

// reviveOwn recreates the instances whose records name this node although it does not have them. That happens after a
// quick power cycle, after a crash of the daemon, and when a leader fails right after it has declared this node dead.
func (a *Agent) reviveOwn(ctx context.Context) {
	self := cluster.NodeRecord{ID: a.opt.Node, Incarnation: math.MaxUint64}
	if a.opt.Restarted {
		a.restoreGroups(ctx, self)
	}
	for ctx.Err() == nil {
		try, cancel := context.WithTimeout(ctx, revivePatience)
		err := a.Revive(try, self)
		cancel()
		if err != nil {
			a.opt.Log.Debug().Err(err).Msg("the records do not say yet whether instances of this node are to be made anew")
			retry.Sleep(ctx, time.Second)
			continue
		}
		select {
		case <-ctx.Done():
		case <-a.reviveAgain:
			retry.Sleep(ctx, reviveDelay)
		}
	}
}

func (a *Agent) reviveOwnLater() {
	select {
	case a.reviveAgain <- struct{}{}:
	default:
	}
}

// reviveDelay lets the leader go first, and the workers of the previous incarnation exit.
const reviveDelay = 5 * time.Second

// revivePatience bounds one look into the records.
const revivePatience = 5 * time.Second
