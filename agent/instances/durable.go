package instances

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/agent/jobs"
	"yr/agent/keys"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// What outlives an instance's process and its home.
//
// A detached, restartable instance has a record, from which the leader's node recreates it when its home is lost.
// The state that an instance saves is in hidden keys. Its SDK writes them; the home only decides how long they live.

const (
	maxRecord = 1 << 20
	// stateTTL is how long saved state outlives the last node that knew its instance. The SDK uses the same value.
	stateTTL     = 30 * 24 * time.Hour
	stateRenewal = 24 * time.Hour
)

// Records stores the records of instances. Its methods may block.
type Records interface {
	// Keep fails if the stored record names a home other than this node and previous, which may be empty.
	Keep(ctx context.Context, id yr.ID, record []byte, previous yr.Node) error
	Drop(ctx context.Context, id yr.ID) error
	Find(ctx context.Context, id yr.ID) (record []byte, ok bool, err error)
}

func (in *Instance) durable() bool {
	return in.table.opt.Records != nil && in.outlivesCreator() && in.restartable()
}

// outlivesNode reports whether the instance ends only because this node shuts down, and continues on another.
func (in *Instance) outlivesNode() bool { return in.record != nil && in.table.loop.ShuttingDown() }

func (in *Instance) prepareRecord(m *wirepb.Create) {
	if in.durable() && selfContained(m) {
		m = proto.CloneOf(m)
		m.Number, m.Code = 0, in.constructor.Code().Blob
		in.record = &wirepb.KeptInstance{Node: string(in.table.loop.Node), Create: m, Job: in.job.Info()}
	}
}

// writeRecord stores the record. previous is the home from which this node takes the instance, or "".
func (in *Instance) writeRecord(previous yr.Node) {
	if in.record == nil {
		return
	}
	t := in.table
	in.record.Restarts = in.restarts - in.moves
	b, err := proto.Marshal(in.record)
	if err != nil || len(b) > maxRecord {
		t.loop.Log.Warn().Err(err).Stringer("instance", in.id).Int("bytes", len(b)).Msg("a detached instance is too large to be kept; it is lost with its node")
		in.record = nil
		return
	}
	t.loop.Serial(in.job.Tenant, func(ctx context.Context) {
		if err := t.opt.Records.Keep(ctx, in.id, b, previous); err != nil {
			t.loop.Log.Warn().Err(err).Stringer("instance", in.id).Msg("a detached instance could not be kept; it is lost if its node is")
			return
		}
		t.loop.Do(func() { in.stored = true })
	})
}

func (in *Instance) deleteRecord() {
	if in.record == nil {
		return
	}
	in.record = nil
	in.table.loop.Serial(in.job.Tenant, func(ctx context.Context) {
		if err := in.table.opt.Records.Drop(ctx, in.id); err != nil {
			in.table.loop.Log.Warn().Err(err).Stringer("instance", in.id).Msg("the record of an ended instance could not be dropped")
		}
	})
}

// readRecord returns nil if there is none. It blocks.
func (t *Table) readRecord(ctx context.Context, id yr.ID) (*wirepb.KeptInstance, error) {
	b, found, err := t.opt.Records.Find(ctx, id)
	if err != nil || !found {
		return nil, err
	}
	record := &wirepb.KeptInstance{}
	return record, proto.Unmarshal(b, record)
}

// Revive recreates an instance whose home is lost. This node becomes its home.
func (t *Table) Revive(record *wirepb.KeptInstance) error {
	id, err := yr.ParseID(string(record.GetCreate().GetInstanceId()))
	if err != nil || t.instances[id] != nil {
		return err
	}
	t.loop.Log.Info().Stringer("instance", id).Str("lost", record.GetNode()).Msg("an instance of a lost node is made anew")
	return t.createFromRecord(id, record, t.opt.Jobs.Driverless(record.GetJob()), 0)
}

func (t *Table) createFromRecord(id yr.ID, record *wirepb.KeptInstance, j *jobs.Job, moves uint32) error {
	in, err := t.create(nil, id, j, jobs.ReadCode(record.GetCreate()), record.GetCreate())
	if err != nil {
		return err
	}
	previous := yr.Node(record.GetNode())
	record.Node = string(t.loop.Node)
	in.record, in.restarts, in.moves = record, record.GetRestarts()+1, moves
	in.writeRecord(previous) // so that proxies find it
	in.begin()
	return nil
}

// YieldDurable ends the instances that were recreated elsewhere while this node was declared dead.
func (t *Table) YieldDurable() {
	for _, in := range t.instances {
		if in.record != nil {
			in.yieldToSuccessor()
		}
	}
}

// yieldToSuccessor leaves the record, the name and the saved state to the instance's new home.
func (in *Instance) yieldToSuccessor() {
	in.record, in.name.record, in.yielded = nil, nil, true
	in.fail(yr.StateExited, in.errorf(yr.InstanceExited,
		"its node, %s, was given up by the cluster for a while, and it was made anew on another; get it again by its name", in.table.loop.Node))
}

// stateKeys are the keys of the saved state. Large state alternates between the last two, so that one is always complete.
func (in *Instance) stateKeys() [][]byte {
	key := yr.SavedStatePrefix + in.id.String()
	return [][]byte{[]byte(key), []byte(key + "/0"), []byte(key + "/1")}
}

// updateSavedState does not know whether there is any state. Most instances have none.
func (in *Instance) updateSavedState(what keys.What, ttl time.Duration) {
	in.table.opt.Keys.Ask(what, in.job.Tenant.Hidden(), in.stateKeys(), ttl, nil)
}

func (in *Instance) renewSavedState() {
	if now := in.table.loop.Now(); now.After(in.renewAt) {
		if !in.renewAt.IsZero() {
			in.updateSavedState(keys.Expire, stateTTL)
		}
		in.renewAt = now.Add(stateRenewal)
	}
}
