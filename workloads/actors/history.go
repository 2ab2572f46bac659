package actors

import (
	"context"
	"iter"
	"strconv"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// Snapshot is one revision of an actor's state.
type Snapshot struct {
	State
	From     uint64    `json:"from,omitempty"` // the revision that this one was restored from
	Revision uint64    `json:"-"`
	Time     time.Time `json:"-"`
	Err      error     `json:"-"` // why State cannot be read
}

func (s *store) sealSnapshot(id yr.Actor, snap Snapshot) durable.Write {
	data := snap.Data
	snap.Data = nil
	return s.seal(stateKey(id, snap.Revision), snap.Time, snap, data)
}

func (s *store) readSnapshot(r durable.Record) Snapshot {
	inverted, _ := strconv.ParseUint(r.Key[len(r.Key)-16:], 16, 64)
	snap := Snapshot{Revision: ^inverted, Time: timestampOf(r)}
	data, err := s.unseal(r, &snap)
	snap.Data, snap.Err = data, err
	return snap
}

func (s *store) snapshot(id yr.Actor, revision uint64) (Snapshot, error) {
	r, err := s.get(stateKey(id, revision))
	if err != nil {
		return Snapshot{}, err
	}
	if r.Revision == 0 {
		return Snapshot{}, Errorf(id, yr.ObjectNotFound, "it has no revision %d; `yr actors history` lists those that are kept", revision)
	}
	snap := s.readSnapshot(r)
	return snap, yr.Wrap("actor "+id.String(), yr.Deserialization, snap.Err)
}

// History yields an actor's revisions older than before, newest first. With 0, it yields all. An error ends the sequence.
func (a *Actors) History(id yr.Actor, before uint64) iter.Seq2[Snapshot, error] {
	return func(yield func(Snapshot, error) bool) {
		v, err := a.Describe(id)
		if err != nil {
			yield(Snapshot{}, err)
			return
		}
		for page, err := range a.store.growingPages(key(statesPrefix, id), stateKey(id, min(v.Revision, before-1)), firstPageSize) {
			if err != nil {
				yield(Snapshot{}, err)
			}
			for _, r := range page.Records {
				if !yield(a.store.readSnapshot(r), nil) {
					return
				}
			}
		}
	}
}

// RevisionAt returns the last revision saved at or before a time.
func (a *Actors) RevisionAt(id yr.Actor, at time.Time) (uint64, error) {
	for snap, err := range a.History(id, 0) {
		if err != nil || !snap.Time.After(at) {
			return snap.Revision, err
		}
	}
	return 0, Errorf(id, yr.ObjectNotFound, "it has no revision as old as %s; `yr actors history` lists those that are kept", at.Format(time.RFC3339))
}

// Restore saves an old state as a new revision, and returns the new number. The request is queued in the mailbox like a message. Without
// wait, Restore returns once it is queued.
func (a *Actors) Restore(ctx context.Context, id yr.Actor, revision uint64, wait bool) (uint64, error) {
	if _, err := a.Describe(id); err != nil {
		return 0, err
	}
	r, err := a.route(ctx, &request{Message: Message{To: id}, Verb: verbRestore, Revision: revision, OneWay: !wait})
	return r.Revision, err
}

func (act *activation) restore(revision uint64) (reply, error) {
	snap, err := act.a.store.snapshot(act.Actor, revision)
	if err == nil && act.dirty() { // so that the restore can be undone
		err = act.save()
	}
	if err != nil {
		return reply{}, err
	}
	act.state, act.restoredFrom, act.saveBy = snap.State, revision, time.Now()
	err = act.save()
	act.restoredFrom, act.saveBy, act.loaded, act.initialized = 0, time.Time{}, false, false // the next turn reloads the stored state
	return reply{Revision: act.head.Revision}, err
}

// maxDeletions run at a time on a node. Their writes fit into one batch, so the saves of other actors do not queue up.
const maxDeletions = 64

// Delete removes an actor with its revisions, timers, subscriptions, stored messages and receipts.
func (a *Actors) Delete(ctx context.Context, id yr.Actor) error {
	if _, err := a.Describe(id); err != nil {
		return err
	}
	select {
	case a.deleting <- struct{}{}:
		defer func() { <-a.deleting }()
	case <-ctx.Done():
		return yr.Wrap("wait for the deletions of other actors", yr.DeadlineExceeded, ctx.Err())
	}
	_, err := a.route(ctx, &request{Message: Message{To: id}, Verb: verbDelete})
	return err
}

// erase deletes the actor's records. If it is interrupted, the actor has no state, and erase can be repeated.
func (act *activation) erase() error {
	defer act.close()
	s := &act.a.store
	unsubscribe := func() []durable.Write {
		return unsubscriptions(act.Actor, act.a.catalog.Load().typeOf(act.Actor, act.typeName, ""))
	}
	act.head.Revision, act.head.Dropped, act.head.Imported, act.saveBy = 0, 0, 0, time.Time{}
	if err := act.save(unsubscribe()...); err != nil {
		return err
	}
	for _, prefix := range []string{messagesPrefix, deadPrefix, receiptsPrefix, statesPrefix} {
		if err := s.purge(key(prefix, act.Actor), act.save); err != nil {
			return err
		}
	}
	last := append([]durable.Write{removal(key(headsPrefix, act.Actor))}, unsubscribe()...) // a backfill may have come between
	result, err := s.swapBatched(act.head.at, last)
	if err == nil && !result.OK && !act.pooled() {
		return errMoved
	}
	return err
}
