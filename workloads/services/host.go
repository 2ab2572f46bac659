package services

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	core "yr/pkg/yr"
	"yr/sdk/go/yr"
)

// hostClass is the class of an SDK that loads a function's code and calls it. DESIGN.md lists its methods.
type hostClass struct {
	language          yr.Language
	module, name      string
	streams, sessions bool // whether its handlers have them
}

// hostOf returns the class for a runtime; the zero one if there is none.
func hostOf(runtime string) hostClass {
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

// installTimeout bounds the making of a process, with the packages that it needs.
const installTimeout = 30 * time.Minute

// host is an instance of that class.
type host struct {
	*yr.Instance
	loaded
	address string // of its node, if it is a web application on another one
	grace   time.Duration
}

// loaded is what a host has found.
type loaded struct {
	Interface string    `json:"interface"`
	Runtime   string    `json:"runtime"`
	Node      core.Node `json:"node"`
	Missing   []string  `json:"missing"` // packages that a web application needs around it
	Socket    string    `json:"socket"`  // where a web application listens
	Secret    string    `json:"secret"`  // without which it takes no request
	Failure   *Failure  `json:"failure"`
}

// start makes a host that is ready for requests.
func (j *job) start(ctx context.Context, key Pool, spread bool) (*host, error) {
	o, err := j.options(key, spread)
	if err != nil {
		return nil, BadResources.Errorf("the resources of the request cannot be read: %v", err)
	}
	return j.load(ctx, o, "start")
}

func (j *job) load(ctx context.Context, o yr.InvokeOptions, method string) (*host, error) {
	h, err := j.create(ctx, o)
	if err != nil {
		return nil, err
	}
	limit := seconds(j.f.Service.InitTimeout)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	ref := h.Call(context.WithoutCancel(ctx), method)
	defer ref.Release()
	switch h.loaded, err = yr.Get[loaded](ctx, ref); {
	case err != nil && ctx.Err() != nil:
		err = InitTimeout.Errorf("loading and initializing %s took longer than %v; raise the initializer's timeout, or see `yr logs %s`", j.f.URN, limit, h.ID())
	case err != nil:
		err = Lost.Errorf("an instance of %s ended while it started: %s", j.f.URN, core.Reason(err))
	case h.Failure != nil:
		err = h.Failure
	default:
		if err = j.s.locate(ctx, h); err == nil {
			return h, nil
		}
	}
	j.users.Add(1)
	j.s.working.Go(func() {
		defer j.leave()
		h.end()
	})
	return nil, err
}

func (j *job) create(ctx context.Context, o yr.InvokeOptions) (*host, error) {
	var args []any
	switch j.class.language {
	case "":
		return nil, LoadFailed.Errorf("%s has the runtime %s; services run in Python, Java and C++ (%s)", j.f.URN, j.f.Runtime, core.RuntimeProgram)
	case yr.Python:
		args = []any{o.Runtime, o.RuntimeEnv, j.f.Service.Concurrency}
	case yr.Cpp:
		o.Runtime, o.Handler = core.RuntimeProgram, j.f.Handler
	case yr.Java:
	}
	if j.f.Service.Sessions && !j.class.sessions {
		return nil, LoadFailed.Errorf("%s has enableAgentSession, which only handlers in Python and Java can use; register it without", j.f.URN)
	}
	client, err := j.client()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, installTimeout)
	defer cancel()
	in, err := client.ClassIn(j.class.language, j.class.module, j.class.name).With(o).Create(ctx, args...)
	switch yr.CodeOf(err) {
	case core.OK:
		return &host{Instance: in, grace: o.Grace}, nil
	case yr.ResourceNotEnough:
		return nil, core.E("no room", yr.ResourceNotEnough, "%s", core.Reason(err))
	case yr.ResourceConfigError:
		return nil, BadResources.Errorf("no node can run %s: %s", j.f.URN, core.Reason(err))
	case yr.InstanceExited, yr.Communication, core.InstanceEvicted:
		return nil, Lost.Errorf("an instance of %s ended while it started: %s", j.f.URN, core.Reason(err))
	}
	return nil, LoadFailed.Errorf("an instance of %s cannot be made: %s", j.f.URN, core.Reason(err))
}

// end returns when the process has run pre_stop and is gone.
func (h *host) end() {
	ctx, cancel := context.WithTimeout(context.Background(), h.grace+time.Second)
	defer cancel()
	_ = h.Terminate(ctx) // or it ends with its job
}

// tell calls a method whose result nobody needs.
func (h *host) tell(method string, args ...any) {
	ref := h.Call(context.Background(), method, args...)
	<-ref.Done()
	ref.Release()
}

// Check loads the code of a function that need not be registered, and notes in f what it is. A web
// application is given the packages of its server, where they are missing. The initializer does not run.
func (s *Services) Check(ctx context.Context, f *core.Function) error {
	found, err := s.inspect(ctx, *f)
	if err == nil && len(found.Missing) > 0 {
		f.Pip = slices.Concat(f.Pip, found.Missing)
		found, err = s.inspect(ctx, *f)
	}
	f.Service.Interface, f.Service.Runtime = found.Interface, found.Runtime
	return err
}

func (s *Services) inspect(ctx context.Context, f core.Function) (loaded, error) {
	f.Service, f.CPU, f.Memory, f.Resources = f.Service.WithDefaults(), 0, 0, nil // the running revision may hold the only card
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return loaded{}, errStopping
	}
	j := s.newJob(&f)
	s.mu.Unlock()
	defer j.leave()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	o, _ := j.options(Pool{}, false)
	for begun := time.Now(); ; {
		h, err := j.load(ctx, o, "inspect")
		if err == nil {
			h.end()
			return h.loaded, nil
		}
		if !errors.Is(err, yr.ResourceNotEnough) || time.Since(begun) > queueTimeout {
			return loaded{}, err
		}
		s.mu.Lock()
		s.makeRoom(func(*pool) bool { return true })
		s.mu.Unlock()
	}
}
