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

// A large value that is written through goes to the second level before its key is bound to it.
// That takes seconds, in which a disk may fill up or the node may die. Then the key keeps the
// value that it had, and nobody has seen the new one.

// stages reports whether a write is of that kind, if its mode is.
func stages(w keys.Write) bool { return w.Size > secondlevel.RecordsMost && len(w.Nested) == 0 }

// stageSet stages the large values of a request, and then binds all its keys, or none.
func (s *Session[W]) stageSet(corr uint64, asked *keys.Set) {
	d, set := s.d, ownSet(asked)
	patience := set.Deadline.Sub(d.now)
	if patience <= 0 {
		patience = keyPatience
	}
	d.markStaging(set, true)
	d.background(func(ctx context.Context) {
		ctx, stop := context.WithTimeout(ctx, patience)
		defer stop()
		staged, err := d.keyring.second.stage(ctx, set)
		d.turn(func() {
			if err == nil && s.closed { // its program may have been started again, and have written something newer
				err = yr.E("set", yr.Interrupted, "the session has ended")
			}
			d.markStaging(set, false)
			s.bindStaged(corr, set, staged, err)
		})
	})
}

// markStaging keeps the values of a request from being taken for orphans while no key is bound to them.
func (d *System[W]) markStaging(set *keys.Set, staging bool) {
	for i := range set.Writes {
		if object := set.Writes[i].Object; !object.IsZero() {
			d.objects().Staging(object, staging)
		}
	}
}

// ownSet copies a request out of its frame.
func ownSet(asked *keys.Set) *keys.Set {
	set := *asked
	set.Writes = slices.Clone(set.Writes)
	for i := range set.Writes {
		w := &set.Writes[i]
		w.Key, w.Value = bytes.Clone(w.Key), bytes.Clone(w.Value)
		for j := range w.Nested {
			w.Nested[j] = bytes.Clone(w.Nested[j])
		}
	}
	return &set
}

// stage returns what it has staged, by the index of the write, also with an error.
func (b secondLevel[W]) stage(ctx context.Context, set *keys.Set) ([]secondlevel.Staged, error) {
	staged := make([]secondlevel.Staged, len(set.Writes))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(largeThreads)
	for i, w := range set.Writes {
		if !stages(w) || yr.CheckKey(w.Key) != nil {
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

// bindStaged goes on with a request when staging has ended.
func (s *Session[W]) bindStaged(corr uint64, set *keys.Set, staged []secondlevel.Staged, err error) {
	k := &s.d.keyring
	for i, one := range staged {
		if one != nil {
			k.second.staged[set.Writes[i].Object] = one
		}
	}
	held := s.d.holdUnsaved(set)
	done := func(failed []keys.Outcome, err error) {
		s.d.unholdAll(held)
		for i := range set.Writes {
			if unused := k.second.takeStaged(set.Writes[i].Object); unused != nil {
				s.d.background(func(context.Context) { unused.Discard() })
			}
		}
		s.keyDone(corr, failed, err)
	}
	if err == nil {
		k.Set(set, done)
		s.d.by(s.d.now.Add(set.TTL))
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

// holdUnsaved keeps the objects of a write-through: another write may replace one before it is saved, and then fail.
func (d *System[W]) holdUnsaved(set *keys.Set) (held []func()) {
	for i := 0; set.Mode == yr.WriteThrough && i < len(set.Writes); i++ {
		if object := set.Writes[i].Object; !object.IsZero() {
			if letGo := d.objects().Hold(object); letGo != nil {
				held = append(held, letGo)
			}
		}
	}
	return held
}

func (d *System[W]) unholdAll(held []func()) {
	for _, letGo := range held {
		d.lock()
		letGo()
	}
}

// takeStaged hands over what was staged of an object; nil if nothing was.
func (b secondLevel[W]) takeStaged(object yr.ID) secondlevel.Staged {
	staged := b.staged[object]
	delete(b.staged, object)
	return staged
}
