package services

import (
	"context"
	"errors"
	"slices"
	"sync"

	core "yr/pkg/yr"
	"yr/workloads/pool"
)

// Steps of an application's release, in which several functions must start before any of them is stored.

// Inspect is like Check, but only imports the code. It runs no initializer, lifespan or command, and leaves no instance.
func (s *Services) Inspect(ctx context.Context, f *core.Function) error {
	f.Service = f.Service.WithDefaults()
	found, err := s.inspect(ctx, *f)
	if missing, ok := errors.AsType[*missingPackages](err); ok {
		f.Pip = slices.Concat(f.Pip, missing.names)
		found, err = s.inspect(ctx, *f)
	}
	f.Service.Interface = found.Interface
	return err
}

// Discard stops the instances that Check has left for a function that will not be stored.
func (s *Services) Discard(ctx context.Context, f *core.Function) {
	var stopping sync.WaitGroup
	for _, h := range s.adoptTrial(ctx, f) {
		stopping.Go(func() { h.Stop(ctx) })
	}
	stopping.Wait()
}

// Hold keeps the instances that Check has left from expiring. Call release before Serve or Discard.
func (s *Services) Hold(ctx context.Context, f *core.Function) (release func()) {
	hosts := s.adoptTrial(ctx, f)
	return func() {
		for _, h := range hosts {
			h.Release(false)
		}
	}
}

func (s *Services) adoptTrial(ctx context.Context, f *core.Function) (hosts []*host) {
	rev, spec, err := s.trialOf(f)
	if err != nil {
		return nil
	}
	for h := rev.adopt(ctx, spec); h != nil; h = rev.adopt(ctx, spec) {
		hosts = append(hosts, h)
	}
	return hosts
}

// IsRunning reports whether the registered release of the function has an instance that has started.
func (s *Services) IsRunning(ctx context.Context, f *core.Function) bool {
	u, _ := core.ParseURN(f.URN)
	running := s.opt.Registry.Get(u)
	isCurrent := func(m metadata) bool { return m.Revision == running.Revision || m.Revision == trialRevision }
	return running != nil && len(s.newRevision(f).publishedHosts(ctx, isCurrent)) > 0
}

// trialOf describes the instances that Check starts for a function.
func (s *Services) trialOf(f *core.Function) (*revision, pool.Spec, error) {
	trial := *f
	trial.Service = f.Service.WithDefaults()
	rev := s.newRevision(&trial)
	spec, err := rev.spec(PoolKey{}, trial.Service.Instances.Min > 1)
	return rev, spec, err
}
