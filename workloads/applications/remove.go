package applications

import (
	"context"
	"strconv"

	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/workloads/appspec"
	"yr/workloads/parts"
)

// Remove deletes an application with its releases and secrets. If it has stored tasks or actors, Remove fails with
// KeyExists unless deleteData is set.
func (a *Applications) Remove(ctx context.Context, id ID, deleteData bool) error {
	if _, err := a.Get(ctx, id); err != nil {
		return err
	}
	return a.withLock(ctx, id, func(ctx context.Context, c *change) error {
		_, current, err := a.store.current(ctx, id)
		if err != nil || current.Number == 0 { // another removal has finished meanwhile
			return err
		}
		if !deleteData {
			if err := c.checkNoData(ctx); err != nil {
				return err
			}
		}
		writes, err := a.opt.Triggers.Replacement(ctx, id.Tenant, id.Name, nil)
		if err != nil {
			return err
		}
		writes = append(writes, put(id.key(intentsPrefix), intent{ID: id, Removing: true}))
		if err := c.commit(ctx, current.functions(checkSequence), nil, writes...); err != nil {
			return err
		}
		return c.completeRemoval()
	})
}

func (c *change) count(ctx context.Context) (parts.Stored, error) {
	ctx, cancel := context.WithTimeout(ctx, partsTimeout)
	defer cancel()
	return c.opt.Parts.Count(ctx, c.id.Tenant, c.id.Name)
}

func (c *change) checkNoData(ctx context.Context) error {
	stored, err := c.count(ctx)
	if err != nil || stored.Tasks+stored.Actors == 0 {
		return err
	}
	count := func(n int) string {
		if n >= parts.MaxCount {
			return "at least " + strconv.Itoa(n)
		}
		return strconv.Itoa(n)
	}
	return c.id.errorf(yr.KeyExists, "removing it deletes its stored tasks (%s, of which %d have not ended) and actors (%s)",
		count(stored.Tasks), stored.OpenTasks, count(stored.Actors))
}

func (c *change) completeRemoval() error {
	if err := c.deleteData(); err != nil {
		return err
	}
	return c.write(c.term, deletion(c.id.key(headsPrefix)), deletion(c.id.key(secretsPrefix)),
		deletion(c.id.key(attemptsPrefix)), deletion(c.id.key(intentsPrefix)))
}

// deleteData deletes the application's tasks, actors, triggers' records, snapshots and releases.
func (c *change) deleteData() error {
	ctx, cancel := context.WithTimeout(c.term, appspec.ChangeTimeout)
	defer cancel()
	if err := c.opt.Parts.Remove(ctx, c.id.Tenant, c.id.Name); err != nil {
		return err
	}
	if err := c.opt.Triggers.Purge(ctx, c.id.Tenant, c.id.Name); err != nil {
		return err
	}
	for _, prefix := range []string{snapshotsPrefix, releasesPrefix} {
		for r, err := range durable.All(ctx, c.store.records, c.id.key(prefix)+"/") {
			if err == nil {
				err = c.write(ctx, deletion(r.Key))
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
