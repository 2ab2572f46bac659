package services

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"yr/pkg/retry"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/pool"
)

// Instances that pass from one hand to another: from the check of a release to the owner, and from owner to owner.

const (
	// trialRevision stands for the revision that a release is about to get.
	trialRevision = "trial"
	// findTimeout bounds the search for an instance to adopt: the records may be away, and a new one is as good.
	findTimeout = 500 * time.Millisecond
)

// metadata is what the next owner must know of an instance.
type metadata struct {
	Revision string     `json:"revision"`
	Spec     string     `json:"spec"` // a digest
	Loaded   loadResult `json:"loaded"`
}

func (rev *revision) group() string { return "services/" + url.PathEscape(rev.f.URN) }

// digest is the same for instances that are alike, wherever and for whomever they were made.
func digest(s pool.Spec) string {
	s.Job, s.Term, s.Overcommit = "", 0, ""
	s.Options.Affinities = slices.DeleteFunc(slices.Clone(s.Options.Affinities), func(a yr.Affinity) bool { return !a.Required })
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%+v", s))) // empty is like nil, as it is in the registry
}

func (rev *revision) publish(ctx context.Context, h *host, spec pool.Spec, revision string) error {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	text, _ := json.Marshal(metadata{revision, digest(spec), h.loadResult})
	return h.Publish(ctx, rev.group(), text, false)
}

// adopt returns an instance that is ready and waits for an owner; nil if there is none.
func (rev *revision) adopt(ctx context.Context, spec pool.Spec) *host {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	found, _ := rev.s.opt.Workers.Find(ctx, rev.group())
	for _, r := range found {
		var n metadata
		if ctx.Err() != nil || json.Unmarshal(r.Metadata, &n) != nil || n.Revision != rev.f.Revision && n.Revision != trialRevision || n.Spec != digest(spec) {
			continue
		}
		if w, err := rev.s.opt.Workers.Adopt(ctx, r, spec.Term); err == nil {
			h := &host{Worker: w, loadResult: n.Loaded}
			if rev.s.locate(ctx, h) == nil {
				return h
			}
			w.Release(true)
		}
	}
	return nil
}

// Check starts a function that need not be registered, as it will run, and notes in f what it is. A web application is
// given the packages of its server, where they are missing. The instances wait for Serve.
func (s *Services) Check(ctx context.Context, f *core.Function) (warning string, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	found, warning, err := s.startTrial(ctx, *f)
	if missing, ok := errors.AsType[*missingPackages](err); ok {
		f.Pip = slices.Concat(f.Pip, missing.names)
		found, warning, err = s.startTrial(ctx, *f)
	}
	f.Service.Interface, f.Service.Runtime, f.Service.Sticky = found.Interface, found.Runtime, found.Sticky
	return warning, err
}

// Serve takes over the instances that Check has started, now that the function is stored. If another node has the
// function's queue, that one does so.
func (s *Services) Serve(f *core.Function) {
	u, _ := core.ParseURN(f.URN)
	if f = s.opt.Registry.Get(u); f == nil || f.Kind != core.KindService || s.owners.Lookup(u.Draft(), time.Now()).Node != s.opt.Member.Node {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	known := s.versions[u] != nil
	if v, err := s.version(u, f); err == nil {
		v.hasTrial = v.hasTrial || !known
		v.reconcile(time.Now())
	}
}

// inspect loads the code without the function's resources, which the running release may hold.
func (s *Services) inspect(ctx context.Context, f core.Function) (loadResult, error) {
	f.CPU, f.Memory, f.Resources = 0, 0, nil
	h, _, err := s.newRevision(&f).startTrialInstance(ctx, stalledTimeout, "inspect")
	if err != nil {
		return loadResult{}, err
	}
	h.Stop(ctx)
	return h.loadResult, nil
}

// startTrial starts a release with its resources, initializer and lifespan while the one before it serves. The instances
// are left for the owner, who then needs no time to change over.
func (s *Services) startTrial(ctx context.Context, f core.Function) (found loadResult, warning string, failure error) {
	f.Service = f.Service.WithDefaults()
	u, _ := core.ParseURN(f.URN)
	rev, first := s.newRevision(&f), s.opt.Registry.Get(u) == nil
	hosts, errs := make([]*host, max(1, f.Service.Instances.Min)), make(chan error)
	var spec pool.Spec
	for i := range hosts {
		go func() {
			h, made, err := rev.startTrialInstance(ctx, time.Second, "inspect", "start")
			if hosts[i] = h; i == 0 {
				spec = made
			}
			errs <- err
		}()
	}
	for range hosts {
		switch err := <-errs; {
		case first && (errors.Is(err, yr.ResourceNotEnough) || errors.Is(err, BadResources)): // a node may be added later
			warning = "no instance can start now, so requests wait or fail until a node has its resources: " + core.Reason(err)
		case errors.Is(err, yr.ResourceNotEnough): // the release before it may hold the cards, and must end first
			warning = "the new release found no room to start beside the old one, so requests wait while it starts, and `yr rollback` helps if it does not: " + core.Reason(err)
		case err != nil:
			failure = err
		}
	}
	for _, h := range slices.DeleteFunc(hosts, func(h *host) bool { return h == nil }) {
		if found = h.loadResult; failure == nil && rev.publish(ctx, h, spec, trialRevision) == nil {
			h.Release(false)
		} else {
			h.Stop(ctx)
		}
	}
	if failure == nil && found.Interface == "" {
		found, failure = s.inspect(ctx, f)
	}
	return found, warning, failure
}

// startTrialInstance makes an instance that no queue wants. It does not wait for CPU and memory, and for other room only so long.
func (rev *revision) startTrialInstance(ctx context.Context, timeout time.Duration, methods ...string) (*host, pool.Spec, error) {
	spec, err := rev.spec(PoolKey{}, rev.f.Service.Instances.Min > 1)
	if err != nil {
		return nil, spec, err
	}
	spec.Overcommit = rev.s.opt.Member.Node
	for begun := time.Now(); ; {
		h, err := rev.load(ctx, spec, methods...)
		if !errors.Is(err, yr.ResourceNotEnough) || time.Since(begun) > timeout || !retry.Sleep(ctx, reconcileInterval) {
			return h, spec, err
		}
	}
}
