package data

import (
	"bytes"
	"context"
	"io"
	"slices"

	"golang.org/x/sync/errgroup"

	"yr/agent/keys"
	"yr/agent/values"
	"yr/pkg/yr"
	"yr/store/secondlevel"
)

// A large write-through value is staged in the second level before its key is bound. Staging takes seconds, during which the disk may fill
// up or the node may die. The key then keeps its old value, and no reader has seen the new one.

// needsStaging reports whether a write-through write must be staged.
func needsStaging(w keys.Write) bool { return w.Size > secondlevel.RecordsMost && len(w.Nested) == 0 }

// stageSet stages the large values of a request, and then binds all its keys, or none. set must outlive its frame.
func (s *Session[W]) stageSet(set *keys.Set, then func([]keys.Outcome, error)) {
	d := s.d
	timeout := set.Deadline.Sub(d.now)
	if timeout <= 0 {
		timeout = defaultKeyTimeout
	}
	d.markStaging(set, true)
	d.background(func(ctx context.Context) {
		ctx, stop := context.WithTimeout(ctx, timeout)
		defer stop()
		staged, err := d.keyState.second.stage(ctx, set)
		d.withLock(func() {
			if err == nil && s.closed { // the program may have restarted and written a newer value
				err = yr.E("set", yr.Interrupted, "the session has ended")
			}
			d.markStaging(set, false)
			s.bindStaged(set, staged, err, then)
		})
	})
}

// markStaging protects a request's values from the orphan check while no key is bound to them.
func (d *System[W]) markStaging(set *keys.Set, staging bool) {
	for i := range set.Writes {
		if object := set.Writes[i].Object; !object.IsZero() {
			d.objects().Staging(object, staging)
		}
	}
}

// cloneSet copies a request out of its frame.
func cloneSet(request *keys.Set) *keys.Set {
	set := *request
	set.Writes = slices.Clone(set.Writes)
	size := 0
	for i := range set.Writes {
		size += len(set.Writes[i].Key) + len(set.Writes[i].Value)
	}
	all := make([]byte, 0, size) // one allocation, because every write to another node is cloned
	clone := func(b []byte) []byte {
		if b == nil {
			return nil
		}
		all = append(all, b...)
		return slices.Clip(all[len(all)-len(b):])
	}
	for i := range set.Writes {
		w := &set.Writes[i]
		w.Key, w.Value = clone(w.Key), clone(w.Value)
		for j := range w.Nested {
			w.Nested[j] = bytes.Clone(w.Nested[j])
		}
	}
	return &set
}

// stage returns the staged values by write index, even after an error.
func (b secondLevel[W]) stage(ctx context.Context, set *keys.Set) ([]secondlevel.Staged, error) {
	staged := make([]secondlevel.Staged, len(set.Writes))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(largeThreads)
	for i, w := range set.Writes {
		if !needsStaging(w) || yr.CheckKey(w.Key) != nil {
			continue
		}
		group.Go(func() error {
			return b.withBytes(ctx, w.Object, func(value io.ReaderAt) (err error) {
				staged[i], err = b.level.Stage(ctx, secondKey(values.FullName(nil, set.Tenant, w.Key)), w.Size, value)
				return err
			})
		})
	}
	return staged, group.Wait()
}

// bindStaged completes a request after staging.
func (s *Session[W]) bindStaged(set *keys.Set, staged []secondlevel.Staged, err error, then func([]keys.Outcome, error)) {
	k := &s.d.keyState
	for i, one := range staged {
		if one != nil {
			k.second.staged[set.Writes[i].Object] = one
		}
	}
	held := s.d.holdUnsaved(set)
	done := func(failed []keys.Outcome, err error) {
		s.d.releaseAll(held)
		for i := range set.Writes {
			if unused := k.second.takeStaged(set.Writes[i].Object); unused != nil {
				s.d.background(func(context.Context) { unused.Discard() })
			}
		}
		then(failed, err)
	}
	if err == nil {
		k.Set(set, done)
		s.d.tickBy(s.d.now.Add(set.TTL))
		return
	}
	failed := make([]keys.Outcome, len(set.Writes))
	for i := range set.Writes {
		failed[i] = keys.Outcome{Index: i, Code: yr.CodeOf(err)}
		if id := set.Writes[i].Object; !id.IsZero() {
			k.Drop(id)
		}
	}
	done(failed, yr.E("set", yr.CodeOf(err), "nothing was changed, because the second level did not take the value: %v", err))
}

// holdUnsaved pins the objects of a write-through, because another write may replace one before it is saved, and then fail.
func (d *System[W]) holdUnsaved(set *keys.Set) (held []func()) {
	for i := 0; set.Mode == yr.WriteThrough && i < len(set.Writes); i++ {
		if object := set.Writes[i].Object; !object.IsZero() {
			if release := d.objects().Hold(object); release != nil {
				held = append(held, release)
			}
		}
	}
	return held
}

func (d *System[W]) releaseAll(held []func()) {
	for _, release := range held {
		d.lockRouter()
		release()
	}
}

// takeStaged removes and returns an object's staged value, or nil.
func (b secondLevel[W]) takeStaged(object yr.ID) secondlevel.Staged {
	staged := b.staged[object]
	delete(b.staged, object)
	return staged
}
