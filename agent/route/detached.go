package route

// The records of detached resource groups. They are kept and taken over like those of detached instances.

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/agent/groups"
	"yr/agent/names"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler/fair"
)

func detachedJob(m *wirepb.JobInfo) groups.DetachedJob {
	owner := fair.Owner{Tenant: yr.Tenant(m.GetTenant()), Account: m.GetJob(), Priority: int(m.GetPriority())}
	return groups.DetachedJob{Owner: owner}
}

// detachedJobInfo is the inverse of detachedJob.
func detachedJobInfo(j groups.Job) *wirepb.JobInfo {
	return &wirepb.JobInfo{Job: string(j.ID()), Tenant: string(j.Tenant()), Priority: int64(j.Account().Priority)}
}

func (h groupHost) After(delay time.Duration, f func()) { h.loop.After(delay, f) }

func (h groupHost) MayStore() error {
	if h.opt.Keeper == nil || h.opt.RequireRelease == nil {
		return yr.E("create resource group", yr.ParamInvalid, "a detached group needs a cluster with a master")
	}
	return h.opt.RequireRelease("a detached resource group", "0.5")
}

func (h groupHost) Store(j groups.Job, m *wirepb.ResourceGroup, isNew bool, done func(error)) {
	id := yr.ID(m.GetId())
	record, err := proto.Marshal(&wirepb.KeptInstance{Group: m, Job: detachedJobInfo(j)})
	h.loop.Serial(j.Tenant(), func(ctx context.Context) {
		if err == nil && !isNew {
			err = h.checkOwner(ctx, id)
		}
		if err == nil {
			err = h.opt.Keeper.Keep(ctx, id, record, "")
		}
		h.loop.Do(func() { done(err) })
	})
}

func (h groupHost) Delete(j groups.Job, id yr.ID, done func(error)) {
	h.loop.Serial(j.Tenant(), func(ctx context.Context) {
		err := h.checkOwner(ctx, id)
		if err == nil {
			err = h.opt.Keeper.Drop(ctx, id)
		}
		h.loop.Do(func() { done(err) })
	})
}

func (h groupHost) Load(id yr.ID, done func(*wirepb.ResourceGroup, error)) {
	h.loop.Go(func(ctx context.Context) {
		record, err := h.readRecord(ctx, id)
		h.loop.Do(func() { done(record.GetGroup(), err) })
	})
}

// readRecord returns an empty record if there is none. It blocks.
func (h groupHost) readRecord(ctx context.Context, id yr.ID) (*wirepb.KeptInstance, error) {
	encoded, _, err := h.opt.Keeper.Find(ctx, id)
	if err != nil {
		return nil, err
	}
	record := &wirepb.KeptInstance{}
	return record, proto.Unmarshal(encoded, record)
}

func (h groupHost) checkOwner(ctx context.Context, id yr.ID) error {
	record, err := h.readRecord(ctx, id)
	if err == nil && yr.Node(record.GetNode()) != h.loop.Node {
		return groups.ErrDisowned
	}
	return err
}

// findOwnerless looks up a name that no live peer holds. It may be that of a detached group between two owners.
func (h groupHost) findOwnerless(holder names.Record, done func(groups.Registration, error)) {
	if holder.Instance.IsZero() || h.opt.Keeper == nil {
		done(groups.Registration{}, nil)
		return
	}
	h.Load(holder.Instance, func(m *wirepb.ResourceGroup, err error) {
		if m != nil {
			err = yr.E("find its owner", yr.Unavailable, "no node has taken the group over yet; try again")
		}
		done(groups.Registration{}, err)
	})
}

// GroupsRestored tells a restarted daemon that it has its detached groups again.
func (r *Router) GroupsRestored() {
	r.loop.Do(func() {
		r.recovery.awaitsGroups = false
		r.loop.Wake()
	})
}
