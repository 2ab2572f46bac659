package applications

import (
	"context"
	"slices"
	"sync"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
	"yr/workloads/services"
)

// Recovers from a change that failed or was interrupted: a release is undone, and a removal is completed.

// recoverLoop recovers every application that has an intent while nobody holds its lock.
func (a *Applications) recoverLoop() {
	for {
		a.awaitIntent()
		if !retry.Sleep(a.ctx, retryInterval) {
			return
		}
		intents, _ := list[intent](a.ctx, a.store, intentsPrefix) // the next round tries again
		var round sync.WaitGroup
		for _, in := range intents {
			round.Go(func() {
				_, err := a.tryLock(a.ctx, in.ID, func(context.Context, *change) error { return nil })
				if err != nil && a.ctx.Err() == nil {
					a.opt.Log.Warn().Err(err).Str("application", in.Name).Msg("an interrupted release is not recovered yet")
				}
			})
		}
		round.Wait()
	}
}

// awaitIntent returns when there may be an intent, or after an error.
func (a *Applications) awaitIntent() {
	ctx, cancel := context.WithCancel(a.ctx)
	defer cancel()
	page, err := a.store.records.Range(ctx, intentsPrefix, durable.PrefixEnd(intentsPrefix), 1)
	if err != nil || len(page.Records) > 0 {
		return
	}
	changes, err := a.store.records.Watch(ctx, intentsPrefix, page.Revision)
	if err != nil {
		return
	}
	for step := range changes {
		if len(step.Events) > 0 {
			return
		}
	}
}

// recover acts on the application's intent, if there is one, and deletes it. It may be interrupted and repeated.
func (c *change) recover() error {
	var in intent
	if at, err := c.store.get(c.term, c.id.key(intentsPrefix), &in); at == 0 || err != nil {
		return err
	}
	if in.Relocating {
		return c.write(c.term, deletion(c.id.key(intentsPrefix)))
	}
	if in.Removing {
		return c.completeRemoval()
	}
	return c.undo(in)
}

func (c *change) undo(in intent) error {
	h, current, err := c.store.current(c.term, c.id)
	if err != nil {
		return err
	}
	h.Sequence = nextSequence(in.Sequence)
	if in.Fresh {
		err = c.deleteData()
	} else if in.Parts || in.Files {
		err = c.activate(current, h.Sequence)
	}
	// If the name itself is refused, the first release has activated nothing, and no retry would succeed.
	nameRefused := h.Current == 0 && slices.Contains([]yr.Code{yr.ParamInvalid, yr.Unauthorized, yr.KeyExists}, yr.CodeOf(err))
	if err != nil && !nameRefused {
		return err
	}
	restarted := c.restoreFiles(current.functions(h.Sequence), in.Files)
	writes := []durable.Write{deletion(c.id.key(intentsPrefix))}
	if h.Current > 0 {
		writes = append(writes, put(c.id.key(headsPrefix), h))
	}
	return c.commit(c.term, restarted, restarted, writes...)
}

// restoreFiles starts workers of the current release, which copy its files back into the working directory. With restart,
// these are new instances of its services, so that no instance stays on a node that has other files. It returns the
// services whose instances have started.
func (c *change) restoreFiles(drafts []*yr.Function, restart bool) []*yr.Function {
	if !restart {
		if len(drafts) > 0 {
			_ = c.inspect(c.term, drafts[0]) // only modules differ, and those are imported from the package
		}
		return nil
	}
	trial := &trial{services: c.opt.Services}
	warnings, err := trial.start(c.term, drafts)
	trial.release()
	if err != nil || slices.ContainsFunc(warnings, services.LacksRoom) {
		c.discard(drafts) // the running instances are better than none
		return nil
	}
	return drafts
}
