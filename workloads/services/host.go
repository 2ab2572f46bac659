package services

import (
	"context"
	"slices"
	"strings"

	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/pool"
)

// hostClass is the class of an SDK that loads a function's code and calls it. DESIGN.md lists its methods.
type hostClass struct {
	language          yr.Language
	module, name      string
	streams, sessions bool // features that the language's handlers support
}

// hostClassFor returns the host class of a runtime, or zero if the runtime is unsupported.
func hostClassFor(runtime string) hostClass {
	switch {
	case strings.HasPrefix(runtime, "python"):
		return hostClass{language: yr.Python, module: "yr._service.host", name: "Host", streams: true, sessions: true}
	case strings.HasPrefix(runtime, "java"):
		return hostClass{language: yr.Java, module: "org.yuanrong.services.host.Host", streams: true, sessions: true}
	case runtime == core.RuntimeProgram, runtime == "cpp11":
		return hostClass{language: yr.Cpp, name: "ServiceHost::Create"}
	}
	return hostClass{}
}

// host is an instance of a hostClass.
type host struct {
	*pool.Worker
	loadResult
	address string // set for a web application on another node
}

// loadResult is a host's description of the code that it loaded.
type loadResult struct {
	Interface string    `json:"interface"`
	Runtime   string    `json:"runtime"`
	Node      core.Node `json:"node"`
	Missing   []string  `json:"missing"` // server packages that a web application lacks
	Socket    string    `json:"socket"`  // where a web application listens
	Frames    string    `json:"frames"`  // where it takes parsed requests; empty for commands and older hosts
	Secret    string    `json:"secret"`  // must accompany every request to a web application
	Sticky    bool      `json:"sticky"`  // the web application keeps state for each client
	Tracks    bool      `json:"tracks"`  // the host has the method finish
	Batches   bool      `json:"batches"` // the code batches requests, so the host must learn when a caller leaves
	Warning   string    `json:"warning"` // for the developer who releases the code
	Failure   *Failure  `json:"failure"`
}

// missingPackages is the failure of a web application that lacks the packages of its server.
type missingPackages struct {
	*Failure
	names []string
}

func (m *missingPackages) Unwrap() error { return m.Failure }

// load creates a host and calls the given methods: inspect, start or both. After start, the host is ready for requests.
func (rev *revision) load(ctx context.Context, spec pool.Spec, methods ...string) (*host, error) {
	h, err := rev.create(ctx, spec)
	if err != nil {
		return nil, err
	}
	if slices.Contains(methods, "start") {
		if err := rev.lock(ctx, h); err != nil {
			h.Stop(ctx)
			return nil, err
		}
	}
	return rev.prepare(ctx, h, methods...)
}

// prepare is the part of load that calls the methods. It stops a host that fails.
func (rev *revision) prepare(ctx context.Context, h *host, methods ...string) (_ *host, err error) {
	limit := seconds(rev.f.Service.InitTimeout)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for _, method := range methods {
		ref := h.Call(context.WithoutCancel(ctx), method)
		h.loadResult, err = yr.Get[loadResult](ctx, ref)
		ref.Release()
		if rev.f.Image != "" || rev.s.opt.AllContained {
			h.confineSockets()
		}
		switch {
		case err != nil && ctx.Err() != nil:
			err = InitTimeout.Errorf("loading and initializing %s took longer than %v; raise the initializer's timeout, or see `yr logs %s`", rev.f.URN, limit, h.ID())
		case err != nil:
			err = Lost.Errorf("an instance of %s ended while it started: %s", rev.f.URN, core.Reason(err))
		case h.Failure != nil:
			err = h.Failure
		case method == "inspect" && len(h.Missing) > 0:
			err = &missingPackages{LoadFailed.failure("a web application needs the packages %v; add them to pip", h.Missing), h.Missing}
		default:
			err = rev.s.locate(ctx, h)
		}
		if err == nil && method == "start" {
			err = rev.awaitReady(ctx, h)
		}
		if err != nil {
			rev.s.wg.Go(func() { h.Stop(rev.s.ctx) })
			return nil, err
		}
	}
	return h, nil
}

func (rev *revision) create(ctx context.Context, spec pool.Spec) (*host, error) {
	w, err := rev.s.opt.Workers.Start(ctx, spec)
	switch yr.CodeOf(err) {
	case core.OK:
		return &host{Worker: w}, nil
	case yr.ResourceNotEnough:
		return nil, core.E("no room", yr.ResourceNotEnough, "%s", core.Reason(err)).WithGrowth(core.GrowthOf(err))
	case yr.ResourceConfigError:
		return nil, BadResources.Errorf("no node can run %s: %s", rev.f.URN, core.Reason(err))
	case yr.InstanceExited, yr.Communication, core.InstanceEvicted:
		return nil, Lost.Errorf("an instance of %s ended while it started: %s", rev.f.URN, core.Reason(err))
	}
	return nil, LoadFailed.Errorf("an instance of %s cannot be made: %s", rev.f.URN, core.Reason(err))
}

// notify calls a method and discards the result.
func (h *host) notify(method string, args ...any) {
	ref := h.Call(context.Background(), method, args...)
	<-ref.Done()
	ref.Release()
}
