package actors

// States that come from another system. An import needs no registered type, so it can create a head without one. The
// actor's first activation or spawn then sets the type.

import (
	"context"
	"errors"
	"time"

	"yr/pkg/yr"
)

// Encrypts reports whether this node encrypts the states that it saves.
func (a *Actors) Encrypts() bool { return a.opt.Cipher != nil }

// Import saves a state as an actor's newest revision. It never replaces a state that has changed since an earlier import.
// With overwrite, it replaces a state that the actor had before its first import.
func (a *Actors) Import(ctx context.Context, id yr.Actor, state State, overwrite bool) (yr.ImportOutcome, error) {
	r := &request{Message: Message{To: id, Payload: state.Value, Metadata: state.Tags}, Verb: verbImport, Overwrite: overwrite}
	if err := r.check(); err != nil {
		return "", err
	}
	if err := a.requireRelease("an import of states", "0.6"); err != nil { // older nodes drop head.Imported
		return "", err
	}
	for ctx.Err() == nil {
		h, err := a.store.head(id)
		if err != nil {
			return "", err
		}
		if err := checkImportable(id, a.catalog.Load().typeOf(id, h.Type, "")); err != nil {
			return "", err
		}
		if h.Lease != 0 { // the actor may be active, with a state that is not saved yet
			resp, err := a.route(ctx, r)
			return resp.Import, err
		}
		if outcome, err := a.importInactive(h, r); !errors.Is(err, errMoved) {
			return outcome, err
		}
	}
	return "", Errorf(id, yr.Interrupted, "the caller has gone")
}

// checkImportable fails if a type would never load the state, or must not see it. t is nil if it is not known yet.
func checkImportable(id yr.Actor, t *Type) error {
	switch {
	case t == nil:
		return nil
	case t.Tenant() != yr.DefaultTenant:
		return Errorf(id, yr.ParamInvalid, "its system belongs to tenant %s, and only the default tenant's actors can be imported", t.Tenant())
	case !t.Durable || t.Kind == Pooled:
		return Errorf(id, yr.ParamInvalid, "its type %s keeps no state; register it as stateful, and import again", t.Name)
	}
	return nil
}

func (r *request) importedState() State { return State{Value: r.Payload, Tags: r.Metadata} }

// planImport decides what an import does to an actor whose state is saved.
func (a *Actors) planImport(h head, r *request) (yr.ImportOutcome, error) {
	switch {
	case h.Revision == 0, h.Imported == 0 && r.Overwrite:
		return yr.ImportWritten, nil
	case h.Imported == 0:
		return yr.ImportConflict, nil
	case h.Imported != h.Revision:
		return yr.ImportKept, nil
	}
	saved, err := a.store.snapshot(r.To, h.Revision)
	if err != nil || saved.equal(r.importedState()) {
		return yr.ImportUnchanged, err
	}
	return yr.ImportWritten, nil
}

// importInactive fails with errMoved if the head has changed since h was read.
func (a *Actors) importInactive(h head, r *request) (yr.ImportOutcome, error) {
	outcome, err := a.planImport(h, r)
	if err != nil || outcome != yr.ImportWritten {
		return outcome, err
	}
	h.Revision++
	h.Imported = h.Revision
	snap := Snapshot{Revision: h.Revision, Time: a.opt.Now(), State: r.importedState()}
	_, err = a.store.setHead(r.To, h, a.store.sealSnapshot(r.To, snap))
	return outcome, err
}

func (act *activation) importState(r *request) (reply, error) {
	if act.dirty() {
		if err := act.save(); err != nil {
			return reply{}, err
		}
	}
	outcome, err := act.a.planImport(act.head, r)
	if err != nil || outcome != yr.ImportWritten {
		return reply{Import: outcome}, err
	}
	earlier := act.head.Imported
	act.state, act.saveBy, act.head.Imported = r.importedState(), time.Now(), act.head.Revision+1
	if err = act.save(); err != nil {
		act.head.Imported = earlier
	}
	act.saveBy, act.loaded, act.initialized = time.Time{}, false, false // the next turn reloads the stored state
	return reply{Import: outcome}, err
}
