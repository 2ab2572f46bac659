package services

import (
	"context"
	"errors"
	"slices"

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
	rev, spec, err := s.trialOf(f)
	if err != nil {
		return
	}
	for h := rev.adopt(ctx, spec); h != nil; h = rev.adopt(ctx, spec) {
		h.Stop(ctx)
	}
}

// trialOf describes the instances that Check starts for a function.
func (s *Services) trialOf(f *core.Function) (*revision, pool.Spec, error) {
	trial := *f
	trial.Service = f.Service.WithDefaults()
	rev := s.newRevision(&trial)
	spec, err := rev.spec(PoolKey{}, trial.Service.Instances.Min > 1)
	return rev, spec, err
}
