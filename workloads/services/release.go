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

	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/ownership"
	"yr/workloads/pool"
)

// Instances that pass from one hand to another: from the check of a release to the owner, and from owner to owner.

const (
	// onTrial stands for the revision that a release is about to get.
	onTrial = "trial"
	// findTimeout bounds the search for an instance to adopt: the records may be away, and a new one is as good.
	findTimeout = 500 * time.Millisecond
)

// note is what the next owner must know of an instance.
type note struct {
	Revision string `json:"revision"`
	Spec     string `json:"spec"` // a digest
	Loaded   loaded `json:"loaded"`
}

func (j *job) group() string { return "services/" + url.PathEscape(j.f.URN) }

// digest is the same for instances that are alike, wherever and for whomever they were made.
func digest(s pool.Spec) string {
	s.Job, s.Term, s.Overcommit = "", 0, ""
	s.Options.Affinities = slices.DeleteFunc(slices.Clone(s.Options.Affinities), func(a yr.Affinity) bool { return !a.Required })
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%+v", s))) // empty is like nil, as it is in the registry
}

func (j *job) publish(ctx context.Context, h *host, spec pool.Spec, revision string) error {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	text, _ := json.Marshal(note{revision, digest(spec), h.loaded})
	return h.Publish(ctx, j.group(), text, false)
}

// adopt returns an instance that is ready and waits for an owner; nil if there is none.
func (j *job) adopt(ctx context.Context, spec pool.Spec) *host {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	found, _ := j.s.opt.Workers.Find(ctx, j.group())
	for _, r := range found {
		var n note
		if ctx.Err() != nil || json.Unmarshal(r.Note, &n) != nil || n.Revision != j.f.Revision && n.Revision != onTrial || n.Spec != digest(spec) {
			continue
		}
		if w, err := j.s.opt.Workers.Adopt(ctx, r, spec.Term); err == nil {
			h := &host{Worker: w, loaded: n.Loaded}
			if j.s.locate(ctx, h) == nil {
				return h
			}
			w.Release(true)
		}
	}
	return nil
}

// Check loads the code of a function that need not be registered, and notes in f what it is. A web application is
// given the packages of its server, where they are missing. If f is to replace a function, it is also started as it will be.
func (s *Services) Check(ctx context.Context, f *core.Function) (warning string, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	found, err := s.inspect(ctx, *f)
	if err == nil && len(found.Missing) > 0 {
		f.Pip = slices.Concat(f.Pip, found.Missing)
		found, err = s.inspect(ctx, *f)
	}
	f.Service.Interface, f.Service.Runtime = found.Interface, found.Runtime
	if u, _ := core.ParseURN(f.URN); err != nil || s.opt.Registry.Get(u) == nil {
		return "", err
	}
	return s.rehearse(ctx, *f)
}

func (s *Services) inspect(ctx context.Context, f core.Function) (loaded, error) {
	f.Service, f.CPU, f.Memory, f.Resources = f.Service.WithDefaults(), 0, 0, nil // the running revision may hold the only card
	h, _, err := s.newJob(&f).try(ctx, "inspect", queueTimeout)
	if err != nil {
		return loaded{}, err
	}
	h.Stop(ctx)
	return h.loaded, nil
}

// rehearse starts a release with its resources, initializer and lifespan while the one before it serves. If that has
// instances, the new ones are left for the owner, who then needs no time to change over.
func (s *Services) rehearse(ctx context.Context, f core.Function) (warning string, failure error) {
	f.Service = f.Service.WithDefaults()
	j := s.newJob(&f)
	running, _ := s.opt.Workers.Find(ctx, j.group())
	hosts, errs := make([]*host, max(1, f.Service.Instances.Min)), make(chan error)
	var spec pool.Spec
	for i := range hosts {
		go func() {
			h, made, err := j.try(ctx, "start", time.Second)
			if hosts[i] = h; i == 0 {
				spec = made
			}
			errs <- err
		}()
	}
	for range hosts {
		if err := <-errs; errors.Is(err, yr.ResourceNotEnough) { // the release before it may hold the cards, and must end first
			warning = "the new release found no room to start beside the old one, so requests wait while it starts, and `yr rollback` helps if it does not: " + core.Reason(err)
		} else if err != nil {
			failure = err
		}
	}
	for _, h := range slices.DeleteFunc(hosts, func(h *host) bool { return h == nil }) {
		if failure == nil && len(running)+f.Service.Instances.Min > 0 && j.publish(ctx, h, spec, onTrial) == nil {
			h.Release(false)
		} else {
			h.Stop(ctx)
		}
	}
	return warning, failure
}

// try makes an instance that no queue wants. It does not wait for CPU and memory, and for other room only so long.
func (j *job) try(ctx context.Context, method string, patience time.Duration) (*host, pool.Spec, error) {
	spec, err := j.spec(Pool{}, j.f.Service.Instances.Min > 1)
	if err != nil {
		return nil, spec, err
	}
	spec.Overcommit = j.s.opt.Member.Node
	for begun := time.Now(); ; {
		h, err := j.load(ctx, spec, method)
		if !errors.Is(err, yr.ResourceNotEnough) || time.Since(begun) > patience || !ownership.Pause(ctx, tendEvery) {
			return h, spec, err
		}
	}
}
