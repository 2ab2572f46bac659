package services

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"yr/pkg/images"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/pool"
)

// Adoption of running instances: from the trial of a new release, or from a previous owner.

const (
	// trialRevision marks instances of a release that has no revision yet.
	trialRevision = "trial"
	// findTimeout limits the search for an instance to adopt. If the records are unavailable, a new instance is started instead.
	findTimeout = 500 * time.Millisecond
	// findTimeoutAfterHandover replaces it for so long after a handover. Instances are then running and the records have
	// just answered, so even a slow search is quicker than a start.
	findTimeoutAfterHandover = 5 * time.Second
)

func (s *Services) findTimeout() time.Duration {
	if last := s.lastAcquired.Load(); last != nil && time.Since(*last) < findTimeoutAfterHandover {
		return findTimeoutAfterHandover
	}
	return findTimeout
}

// metadata is what the next owner needs to adopt an instance.
type metadata struct {
	Revision string     `json:"revision"`
	Spec     string     `json:"spec"` // a digest
	Loaded   loadResult `json:"loaded"`
}

func (rev *revision) group() string { return "services/" + url.PathEscape(rev.f.URN) }

// digest is equal for interchangeable instances, regardless of their node and owner.
func digest(s pool.Spec) string {
	s.Job, s.Term, s.Overcommit, s.Loan = "", 0, "", pool.Loan{}
	s.Options.Affinities = slices.DeleteFunc(slices.Clone(s.Options.Affinities), func(a yr.Affinity) bool { return !a.Required })
	text := fmt.Sprintf("%+v", s) // %+v prints empty and nil alike, and the registry does not distinguish them
	return fmt.Sprintf("%x", sha256.Sum256([]byte(withoutNewerFields.Replace(text))))
}

// withoutNewerFields keeps digests equal to those of 0.5.0, so that both versions adopt each other's instances.
var withoutNewerFields = strings.NewReplacer(
	" ServesOthers:false IgnoresCordon:false", "", " Loan:{Node: IsGuess:false}", "", " Upgrade:false", "",
)

func (rev *revision) publish(ctx context.Context, h *host, spec pool.Spec, revision string) error {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	text, _ := json.Marshal(metadata{revision, digest(spec), h.loadResult})
	return h.Publish(ctx, rev.group(), text, false)
}

// adopt takes over a ready instance that has no current owner. It returns nil if there is none.
func (rev *revision) adopt(ctx context.Context, spec pool.Spec) *host {
	ctx, cancel := context.WithTimeout(ctx, rev.s.findTimeout())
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
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		rev.s.opt.Log.Warn().Str("function", rev.f.URN).Msg("the search for a running instance has timed out")
	}
	return nil
}

// Check starts trial instances of a function, which need not be registered, and records the detected interface in f. It adds missing server
// packages to a web application, and assigns its port. The instances keep running for Serve.
func (s *Services) Check(ctx context.Context, f *core.Function) (warning string, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	if err := s.opt.Member.CheckServing(&f.Service); err != nil {
		return "", err
	}
	pinned, err := images.Pin(ctx, f.Image)
	if err != nil {
		return "", err
	}
	f.Image = pinned
	found, warning, err := s.startTrialAlone(ctx, *f)
	if missing, ok := errors.AsType[*missingPackages](err); ok {
		f.Pip = slices.Concat(f.Pip, missing.names)
		found, warning, err = s.startTrialAlone(ctx, *f)
	}
	f.Service.Interface, f.Service.Runtime, f.Service.Sticky = found.Interface, found.Runtime, found.Sticky
	if err != nil {
		return warning, err
	}
	warning = strings.Trim(warning+"; "+s.warnOfTemporaryFiles(ctx, f, found.Node), "; ")
	warning = strings.Trim(warning+"; "+found.Warning, "; ")
	ofPort, err := s.assignPort(ctx, f)
	return strings.Trim(warning+"; "+ofPort, "; "), err
}

const noRoomWarning = "the new release found no room to start beside the old one"

// LacksRoom reports whether a warning of Check says that instances of a registered function have not started.
func LacksRoom(warning string) bool { return strings.Contains(warning, noRoomWarning) }

// warnOfTemporaryFiles returns a warning if code that uses $YR_APP_DATA was tried on a machine of a pool.
func (s *Services) warnOfTemporaryFiles(ctx context.Context, f *core.Function, tried core.Node) string {
	u, _ := core.ParseURN(f.URN)
	if env := environment(u, f); env[core.UsesAppDataVariable] == "" || env[core.AppDataVariable] != "" {
		return ""
	}
	nodes, _ := s.opt.Member.Nodes(ctx)
	if slices.ContainsFunc(nodes, func(n core.NodeView) bool { return n.ID == tried && core.IsTemporary(n.Labels) }) {
		return "it runs on a machine of a pool, whose $YR_APP_DATA is deleted when the pool shrinks, unless YR_APPS_DIR is shared"
	}
	return ""
}

// assignPort gives a port to a web application that has no host name.
func (s *Services) assignPort(ctx context.Context, f *core.Function) (warning string, err error) {
	u, _ := core.ParseURN(f.URN)
	f.Service.Port = 0
	if !core.IsWebApp(f.Service.Interface) || len(f.Hosts) > 0 {
		return "", nil
	}
	if s.opt.Ports != nil {
		ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
		defer cancel()
		f.Service.Port, warning, err = s.opt.Ports.Assign(ctx, u.Draft())
	} else if current := s.opt.Registry.Get(u.Draft()); current != nil {
		f.Service.Port = current.Service.Port // other nodes may serve it
	}
	return warning, err
}

// Serve adopts the instances that Check started, once the function is stored. If another node owns the function, that node adopts them.
func (s *Services) Serve(f *core.Function) {
	u, _ := core.ParseURN(f.URN)
	f = s.opt.Registry.Get(u)
	if f == nil || f.Kind != core.KindService || s.owners.Lookup(u.Draft(), time.Now()).Node != s.opt.Member.Node {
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

// startTrial starts a release with its resources, initializer and lifespan while the previous release serves. It leaves the instances for
// the owner, which can then switch over without a gap.
func (s *Services) startTrial(ctx context.Context, f core.Function) (found loadResult, warning string, failure error) {
	f.Service = f.Service.WithDefaults()
	u, _ := core.ParseURN(f.URN)
	rev, first := s.newRevision(&f), s.opt.Registry.Get(u) == nil
	hosts, errs := make([]*host, max(1, f.Service.Instances.Min)), make(chan error)
	var spec pool.Spec
	for i := range hosts {
		go func() {
			h, made, err := rev.startTrialInstance(ctx, time.Second, "inspect", "start")
			hosts[i] = h
			if i == 0 {
				spec = made
			}
			errs <- err
		}()
	}
	for range hosts {
		switch err := <-errs; {
		case first && (errors.Is(err, yr.ResourceNotEnough) || errors.Is(err, BadResources)): // a node may be added later
			warning = "no instance can start now, so requests wait or fail until a node has its resources: " + core.Reason(err)
		case errors.Is(err, pool.ErrNoMachine):
			failure = core.E("try the new release", yr.ResourceNotEnough,
				"%v. The old release keeps serving; to replace it without a trial, pause the pool first", err)
		case errors.Is(err, yr.ResourceNotEnough): // the previous release may hold the accelerators until it stops
			warning = noRoomWarning + ", so requests wait while it starts, and `yr rollback` helps if it does not: " + core.Reason(err)
		case err != nil:
			failure = err
		}
	}
	hosts = slices.DeleteFunc(hosts, func(h *host) bool { return h == nil })
	if failure == nil && len(hosts) > 0 {
		warning = strings.Trim(warning+"; "+rev.warnOfRedirect(ctx, hosts[0]), "; ")
	}
	for _, h := range hosts {
		found = h.loadResult
		if failure == nil && rev.publish(ctx, h, spec, trialRevision) == nil {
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

// startTrialInstance starts an instance outside any pool. It overcommits CPU and memory, and waits up to timeout for other resources,
// or for as long as a machine is starting.
func (rev *revision) startTrialInstance(ctx context.Context, timeout time.Duration, methods ...string) (*host, pool.Spec, error) {
	spec, err := rev.spec(PoolKey{}, rev.f.Service.Instances.Min > 1)
	if err != nil {
		return nil, spec, err
	}
	spec.Overcommit = rev.s.opt.Member.Node
	var h *host
	err = pool.AwaitRoom(ctx, timeout, func(ctx context.Context) error {
		h, err = rev.load(ctx, spec, methods...)
		return err
	})
	return h, spec, err
}

// CheckEdition refuses an edition that is unknown, or that some node would ignore.
func (s *Services) CheckEdition(name string) error { return s.opt.Member.CheckEdition(name) }
