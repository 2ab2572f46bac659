package applications

// Deletes the snapshots of secrets and pins that no worker can get any more.

import (
	"context"
	"maps"
	"slices"
	"strings"

	"yr/pkg/pins"
	"yr/workloads/pool"
	"yr/workloads/tasks/controller"
)

// CollectSnapshots is one pass of package orphans. Kept releases, versions of tasks and functions keep their snapshots.
// Actor classes are always those of the current release.
func (a *Applications) CollectSnapshots(ctx context.Context) error {
	used, err := controller.SecretsInUse(ctx, a.store.records)
	if err != nil {
		return err
	}
	releases, err := list[release](ctx, a.store, releasesPrefix)
	if err != nil {
		return err
	}
	for _, r := range releases {
		used[r.Snapshot], used[r.Pins] = true, true
	}
	for _, f := range a.opt.Registry.All() {
		used[f.Environment[pool.SecretsVariable]], used[f.Environment[pins.Variable]] = true, true
	}
	return a.snapshots.Pass(ctx, func(_ context.Context, name string) (bool, error) {
		_, id, _ := strings.Cut(name, "/") // after the tenant
		return used[id], nil
	})
}

// ForgetDeleted removes the snapshots from the cache that are no longer stored.
func (s *Snapshots) ForgetDeleted(ctx context.Context) error {
	s.mu.Lock()
	keys := slices.Collect(maps.Keys(s.cached))
	s.mu.Unlock()
	for _, key := range keys {
		_, found, err := s.Records.Get(ctx, key)
		if err != nil {
			return err
		}
		if !found {
			s.mu.Lock()
			delete(s.cached, key)
			s.mu.Unlock()
		}
	}
	return nil
}
