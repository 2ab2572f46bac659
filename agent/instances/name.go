package instances

import (
	"cmp"
	"context"

	"yr/agent/calls"
	"yr/agent/names"
	"yr/agent/workers"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Named instances. The registry decides who has a name; a second instance with that name becomes an alias of the first.

// maxTakeovers bounds how often an instance takes its name from holders that no longer exist.
const maxTakeovers = 3

// name is the state of an instance's name.
type name struct {
	record    []byte // in the registry
	takeovers int
	renewing  bool
}

func (in *Instance) nameKey() names.Key {
	return names.Key{Tenant: in.job.Tenant, Namespace: in.options.GetNamespace(), Name: in.options.GetName()}
}

func (in *Instance) claimName() {
	t, key := in.table, in.nameKey()
	t.named[key].endIfUnreachable()
	if first := t.named[key]; first != nil {
		if in.mayJoin(first.id, first.class, t.loop.Node) {
			in.join(first.id, nil, first.build(), first.resolve)
		}
		return
	}
	if err := t.opt.Capacity.Validate(in.job.Tenant, in.options); err != nil {
		in.fail(yr.StateScheduleFailed, err)
		return
	}
	t.named[key] = in
	in.setState(yr.StateNew, "its name is being claimed")
	unpin := in.constructor.Pin()
	claimant := names.Record{Instance: in.id, Expendable: workers.Expendable(in.options)}
	t.opt.Names.Claim(key, claimant, func(record []byte, holder names.Record, err error) {
		defer unpin()
		switch {
		case holder.Node != "":
			in.releaseName()
			if in.state == yr.StateNew {
				in.followHolder(holder)
			}
		case in.stopping():
			in.name.record = record
			in.releaseName()
		case in.state != yr.StateNew: // its CREATE was resent after a restart, and its worker has come back meanwhile
			if err == nil {
				in.name.record = record
			}
		case err != nil && in.restarts > 0: // It is being recreated, and no creator would try again.
			t.loop.After(recordInterval, func() {
				if in.state == yr.StateNew {
					in.releaseName()
					in.claimName()
				}
			})
		case err != nil:
			in.fail(yr.StateFatal, yr.Wrap("create "+in.label(), yr.Internal, err))
		default:
			in.name.record = record
			in.begin()
		}
	})
}

// mayJoin fails the instance unless it may become an alias of the holder of its name. The creator of a placed instance
// relies on its running on this node with its own options, as a sandbox does with its disk.
func (in *Instance) mayJoin(holder yr.ID, class string, node yr.Node) bool {
	if in.options.GetPlacement() == "" || in.options.GetGetIfExists() {
		return in.checkClass(holder, class, node)
	}
	in.fail(yr.StateFatal, yr.E("create "+in.label(), yr.InstanceDuplicated,
		"the name is taken by instance %s on node %s; use that one, or end it first", holder, node))
	return false
}

// checkClass fails the instance if the holder of its name has another class. The modules may differ, because each
// program may define the class itself.
func (in *Instance) checkClass(holder yr.ID, class string, node yr.Node) (same bool) {
	if class == "" || workers.ShortName(class) == workers.ShortName(in.class) {
		return true
	}
	name := in.options.GetName()
	in.fail(yr.StateFatal, yr.E("create "+in.class, yr.InstanceDuplicated,
		"the name %q is taken by instance %s of class %s on node %s; %s(%q) gives that one; for one of class %s take another name, or end it first",
		name, holder, class, node, in.job.OptionName("yr.get_instance"), name, in.class))
	return false
}

// followHolder makes the instance an alias of the one on another node that has its name.
func (in *Instance) followHolder(holder names.Record) {
	t, unpin := in.table, in.constructor.Pin()
	in.setState(yr.StateNew, "the instance that has its name is asked for, on node "+string(holder.Node))
	t.lookUpOn(holder, in.nameKey(), func(found *wirepb.Found, err error) {
		defer unpin()
		switch id, unknown := yr.ParseID(string(found.GetInstanceId())); {
		case in.state != yr.StateNew:
		case unknown != nil && err == nil && in.name.takeovers < maxTakeovers: // the record is stale
			in.name.takeovers++
			t.opt.Names.Release(in.nameKey(), holder.Encode())
			in.claimName()
		case yr.CodeOf(err) == yr.Unavailable:
			in.fail(yr.StateFatal, yr.E("create "+in.label(), yr.Unavailable, "instance %s has the name, and %s", holder.Instance, yr.Reason(err)))
		case unknown != nil:
			in.fail(yr.StateFatal, yr.E("create "+in.label(), yr.InstanceDuplicated,
				"the name is taken by instance %s on node %s, which does not answer for it; try again", holder.Instance, holder.Node))
		case in.mayJoin(id, found.GetClass(), holder.Node):
			in.join(id, t.opt.Peers.Connect(holder.Node), found.GetBuild(), func() *Instance {
				first := t.proxyByTag(id, in.job)
				first.descriptor, first.handles.objectID = found.GetDescriptor_(), found.GetHandleObject()
				return first
			})
		}
	})
}

func (in *Instance) becomeAlias(first *Instance, build []string) {
	in.aliasOf = first
	if in.handles.object == nil || in.handles.uncounted {
		first.AddUncountedHandle()
	}
	in.table.remove(in)
	in.releaseConstructor()
	in.transferCalls(first)
	for s := range in.watchers {
		first.watch(s)
		s.Send(wire.Instance, 0, &wirepb.InstanceEvent{
			InstanceId: in.id[:], State: first.wireState(), BoundTo: first.id[:], Descriptor_: first.descriptor,
			HandleObject: first.handles.objectID, Build: build,
		})
	}
	in.watchers = nil
}

// releaseName frees the name on this node at once, and then in the registry.
func (in *Instance) releaseName() {
	t, key := in.table, in.nameKey()
	if t.named[key] == in {
		delete(t.named, key)
	}
	if in.name.record != nil {
		t.opt.Names.Release(key, in.name.record)
		in.name.record = nil
	}
}

// RenewNames claims all names again in a new incarnation of this node. An instance that has lost its name ends.
func (t *Table) RenewNames() {
	for _, in := range t.named {
		in.name.renewing = true
		in.renewName()
	}
}

func (in *Instance) renewName() {
	t, key := in.table, in.nameKey()
	t.opt.Names.Renew(key, in.id, func(record []byte) {
		in.name.record, in.name.renewing = record, false
		switch {
		case t.named[key] != in: // it has ended meanwhile
			in.releaseName()
		case record != nil:
		case in.record != nil:
			in.yieldToSuccessor()
		default:
			in.fail(yr.StateExited, in.errorf(yr.InstanceExited,
				"its node, %s, was given up by the cluster for a while, in which others used its name; get or make it again by its name", t.loop.Node))
		}
	})
}

// HandleLookup finds an instance by its name. While the constructor runs, the response has the ID but is not "found".
func (t *Table) HandleLookup(s *calls.Caller, corr uint64, m *wirepb.Lookup) {
	key := names.Key{Tenant: yr.Tenant(m.GetTenant()), Namespace: m.GetNamespace(), Name: m.GetName()}
	if s.Peer == nil {
		key.Tenant, key.Namespace = s.Job.Tenant, cmp.Or(key.Namespace, s.Job.Namespace)
	}
	t.named[key].endIfUnreachable()
	in, found := t.named[key], &wirepb.Found{}
	if in != nil && !in.state.Ended() {
		found = &wirepb.Found{
			Found: in.state == yr.StateRunning, InstanceId: in.id[:], Descriptor_: in.descriptor, Language: in.job.LanguageOf(in.options),
			State: in.wireState(), Ordered: in.options.GetOrdered(), Class: in.class, HandleObject: in.handles.objectID,
			Build: in.build(),
		}
	}
	respond := func(local bool) {
		if local {
			s.Send(wire.Found, corr, found)
		} else {
			t.lookUpOnPeers(key, func(found *wirepb.Found, err error) {
				if code := yr.CodeOf(err); (code == yr.Unavailable || code == yr.Communication) && !s.Closed() { // The name may move, or its node may return.
					t.loop.After(recordInterval, func() { t.HandleLookup(s, corr, m) })
				} else {
					s.Send(wire.Found, corr, found)
				}
			})
		}
	}
	switch {
	case in == nil && t.loop.Recovering():
		t.loop.AfterRecovery(func() { t.HandleLookup(s, corr, m) })
	case s.Peer != nil || t.opt.Peers.Standalone():
		respond(true)
	case in != nil && (in.name.renewing || t.opt.Names.LeaseExpired()):
		t.opt.Names.Verify(key, in.id, respond)
	default:
		respond(in != nil)
	}
}

// lookUpOnPeers fails if it is not known now whether an instance has the name.
func (t *Table) lookUpOnPeers(key names.Key, done func(*wirepb.Found, error)) {
	t.opt.Names.FindPeer(key, func(holder names.Record, err error) {
		answered := func(found *wirepb.Found, err error) {
			isStale := err == nil && len(found.GetInstanceId()) == 0 && !holder.Instance.IsZero()
			if !isStale || t.opt.Records == nil {
				done(found, err)
				return
			}
			t.loop.Go(func(ctx context.Context) {
				record, err := t.readRecord(ctx, holder.Instance)
				if record != nil {
					err = yr.E("look up "+key.Name, yr.Unavailable, "its instance is between two homes")
				}
				t.loop.Do(func() { done(found, err) })
			})
		}
		if holder.Node == "" {
			answered(&wirepb.Found{}, err)
		} else {
			t.lookUpOn(holder, key, answered)
		}
	})
}

func (t *Table) lookUpOn(holder names.Record, key names.Key, done func(*wirepb.Found, error)) {
	request, found := &wirepb.Lookup{Name: key.Name, Namespace: key.Namespace, Tenant: string(key.Tenant)}, &wirepb.Found{}
	t.opt.Peers.Connect(holder.Node).Request(wire.Lookup, request, found, func(err error) {
		if holder.Expendable && yr.CodeOf(err) == yr.Unavailable { // the instance has ended
			err = nil
		}
		done(found, err)
	})
}
