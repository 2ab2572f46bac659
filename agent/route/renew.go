package route

import (
	"context"
	"encoding/json"
	"time"

	"yr/pkg/yr"
)

// Names over the lives of a node. While a node is given up others may take its names, and
// end again what they gave them to. So in its next life a node keeps a name only if nobody
// has touched the record since; else what had the name here ends. The record that stays is
// replaced by one of its own: who judged by the former life and comes late to remove it
// finds another one.

// renewAgain is how soon the registry is asked again when it did not answer.
const renewAgain = time.Second

// renewNames claims anew, in a new life of this node, what has a name here.
func (r *Router) renewNames() {
	for _, in := range r.named {
		in.doubtful = true
		r.renewName(in)
	}
	r.groups.Reborn()
}

func (r *Router) renewName(in *instance) {
	key := in.nameKey()
	r.renew(key, in.id, func(record []byte) {
		in.doubtful = false
		switch {
		case r.named[key] != in: // it has ended meanwhile
			if record != nil {
				r.dropName(key, record)
			}
		case record == nil && in.keep != nil:
			r.surrender(in)
		case record == nil:
			in.record = nil
			r.failInstance(in, yr.StateExited, errorValue(yr.E("instance "+in.label(), yr.InstanceExited,
				"its node, %s, was given up by the cluster for a while, in which others used its name; get or make it again by its name", r.opt.Node)))
		default:
			in.record = record
		}
	})
}

// renew gives then the new record of a name that still stands for own, or nil. It asks for
// as long as nobody answers.
func (r *Router) renew(key nameKey, own yr.ID, then func(record []byte)) {
	r.registry.add(func() { // behind whatever the former life had begun
		record, err := r.renewRecord(key, own)
		r.turn(func() {
			if err != nil {
				r.later(renewAgain, func() { r.renew(key, own, then) })
				return
			}
			then(record)
		})
	})
}

// renewRecord replaces the record of a name if it still stands for own on this node.
// Without an error nil says that it does not.
func (r *Router) renewRecord(key nameKey, own yr.ID) (record []byte, err error) {
	old, ok, err := r.opt.Registry.Find(r.ctx, key.tenant, key.namespace, key.name)
	var holder nameRecord
	if err != nil || !ok || json.Unmarshal(old, &holder) != nil || holder.Instance != own || holder.Node != r.opt.Node {
		return nil, err
	}
	record = r.recordOf(own, holder.Bundles)
	ok, err = r.opt.Registry.Replace(r.ctx, key.tenant, key.namespace, key.name, old, record)
	if err != nil || !ok {
		return nil, err
	}
	return record, nil
}

// recordOf is what this node claims a name with. No two are the same.
func (r *Router) recordOf(id yr.ID, bundles int) []byte {
	record, err := json.Marshal(nameRecord{V: 1, Instance: id, Node: r.opt.Node, Bundles: bundles, Claim: r.opt.Tag.NewID()})
	if err != nil {
		panic("route: " + err.Error()) // a struct of strings
	}
	return record
}

// doubts reports whether others may have taken the name of an instance: the leader has not
// heard of this node for some time, or has just given it a new life.
func (r *Router) doubts(in *instance) bool {
	return !r.alone() && (in.doubtful || !r.now.Before(r.opt.Cluster.Authority()))
}

// stillNamed asks the registry whether an instance of this node has its name. Where nobody
// can tell, it has.
func (r *Router) stillNamed(in *instance, then func(bool)) {
	key := in.nameKey()
	r.background(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, renewAgain)
		defer cancel()
		record, ok, err := r.opt.Registry.Find(ctx, key.tenant, key.namespace, key.name)
		var holder nameRecord
		has := err != nil || ok && json.Unmarshal(record, &holder) == nil && holder.Instance == in.id
		r.turn(func() { then(has) })
	})
}
