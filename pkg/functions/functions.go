// Package functions is the registry of functions: the cluster's records have them, and
// every node has them all at hand, so that finding one takes no question.
//
// A function has one draft, which can be changed, and versions published from it, which cannot.
// Aliases stand for versions.
//
// A node whose services file names functions writes them there, and takes back those that
// it wrote earlier and that the file no longer has.
package functions

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// prefix begins the keys of functions in the records.
const prefix = "functions/"

// again is the pause before the records are asked again after an error, and firstWait
// how long Open waits for them: a cluster that starts has its functions then.
const (
	again     = 200 * time.Millisecond
	firstWait = 3 * time.Second
)

// Options configure a Registry.
type Options struct {
	Node    yr.Node
	Records durable.Store    // nil: this node knows what it was told, and what is built in
	Own     []yr.Function    // of this node's services file
	HasFile bool             // there is one: functions of an earlier one go
	Now     func() time.Time // nil: the clock
	Log     zerolog.Logger

	// KeepsHosts reports whether the cluster has the rule tenant-hosts, and Restricted whether that rule applies to the
	// request of a context. nil means no.
	KeepsHosts func() bool
	Restricted func(context.Context) bool
}

// Registry is the functions of the cluster, as far as this node has heard. New, Open, Close.
type Registry struct {
	opt       Options
	loaded    chan struct{} // closed when the records were read once
	cancel    context.CancelFunc
	done      chan struct{}
	hostWatch sync.WaitGroup

	mu       sync.Mutex
	known    map[yr.URN]*yr.Function
	sorted   []*yr.Function              // see inOrder; nil after a change
	listed   []yr.Function               // see List; likewise
	warm     map[yr.URN]*yr.Function     // those of them with a minimum of instances, or with reservations
	sites    map[yr.URN]*yr.Function     // the drafts that have hosts
	credits  map[yr.URN]map[string][]int // by draft and alias: how far each weighted version is behind its share
	at, last durable.Revision            // up to which the records are known; of the last change
	changed  chan struct{}               // closed and replaced when at moves

	formerHosts map[string]yr.Tenant // see hostowners.go
}

// New returns a registry that knows this node's own functions.
func New(opt Options) *Registry {
	if opt.Now == nil {
		opt.Now = time.Now
	}
	r := &Registry{
		opt: opt, loaded: make(chan struct{}), done: make(chan struct{}), changed: make(chan struct{}),
		known: map[yr.URN]*yr.Function{}, warm: map[yr.URN]*yr.Function{}, sites: map[yr.URN]*yr.Function{},
		credits: map[yr.URN]map[string][]int{},
	}
	for _, f := range opt.Own {
		r.cache(&f)
	}
	return r
}

// Open writes this node's functions to the records and follows them from then on. It
// waits a moment for that, and goes on without if there is nobody who keeps them now.
func (r *Registry) Open(ctx context.Context) error {
	life, cancel := context.WithCancel(context.Background())
	r.cancel = cancel
	if r.opt.Records == nil {
		close(r.loaded)
		close(r.done)
		return nil
	}
	go r.follow(life)
	if r.opt.KeepsHosts != nil {
		r.hostWatch.Go(func() { durable.Follow(life, r.opt.Records, formerHostsPrefix, r.noteFormerHosts) })
	}
	ctx, stop := context.WithTimeout(ctx, firstWait)
	defer stop()
	r.Await(ctx)
	return nil
}

// Close stops following.
func (r *Registry) Close(context.Context) error {
	if r.cancel != nil {
		r.cancel()
		<-r.done
		r.hostWatch.Wait()
	}
	return nil
}

// Await returns when the records were read, or ctx ends.
func (r *Registry) Await(ctx context.Context) {
	select {
	case <-r.loaded:
	case <-ctx.Done():
	}
}

// Find returns a function. One that is not there has code FunctionNotFound, and the
// text names those that are.
func (r *Registry) Find(urn string) (yr.Function, error) {
	const op = "find function"
	u, err := yr.ParseURN(urn)
	if err != nil {
		return yr.Function{}, yr.Wrap(op, yr.ParamInvalid, err)
	}
	if f := r.Get(u); f != nil {
		return *f, nil
	}
	if f, ok := builtIn(urn); ok {
		return f, nil
	}
	all := r.All()
	if len(all) == 0 {
		return yr.Function{}, yr.E(op, yr.FunctionNotFound, "%s is not registered, and no other function is; "+
			"name it in a services file (yr start -p services.yaml)", urn)
	}
	if len(all) > mostNamed {
		return yr.Function{}, yr.E(op, yr.FunctionNotFound, "%s is not registered; `yr list functions` shows the %d that are", urn, len(all))
	}
	var names []string
	for _, f := range all {
		names = append(names, f.URN)
	}
	return yr.Function{}, yr.E(op, yr.FunctionNotFound, "%s is not registered; there are %s", urn, strings.Join(names, ", "))
}

// mostNamed functions are listed in an error.
const mostNamed = 20

// Get returns a version of a function, nil if there is none. Like all that the registry has at hand
// it is shared, and never changed: a change makes another one.
func (r *Registry) Get(u yr.URN) *yr.Function {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.known[u]
}

// All returns all functions but the built-in ones, by URN.
func (r *Registry) All() []*yr.Function {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.inOrder())
}

// inOrder sorts the functions once after each change. r.mu is held.
func (r *Registry) inOrder() []*yr.Function {
	if r.sorted == nil {
		r.sorted = slices.SortedFunc(maps.Values(r.known), func(a, b *yr.Function) int { return strings.Compare(a.URN, b.URN) })
	}
	return r.sorted
}

// List returns All, without their previous releases. Callers share the list, and must not change it.
func (r *Registry) List() []yr.Function {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.listed == nil {
		r.listed = make([]yr.Function, len(r.known))
		for i, f := range r.inOrder() {
			r.listed[i] = *f
			r.listed[i].Previous = nil
		}
	}
	return r.listed
}

// OfTenant returns the part of a List that belongs to a tenant.
func OfTenant(list []yr.Function, tenant yr.Tenant) []yr.Function {
	prefix := strings.TrimSuffix(yr.URN{Tenant: tenant}.String(), ":")
	byURN := func(f yr.Function, urn string) int { return strings.Compare(f.URN, urn) }
	from, _ := slices.BinarySearchFunc(list, prefix, byURN)
	to, _ := slices.BinarySearchFunc(list, durable.PrefixEnd(prefix), byURN)
	return list[from:to]
}

// Warm returns the services that may want instances while nobody calls them.
func (r *Registry) Warm() map[yr.URN]*yr.Function {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.warm)
}

// builtIn is a function of the default service, which is there without any file: drivers
// that name no other one run their code under it.
func builtIn(urn string) (yr.Function, bool) {
	u, err := yr.ParseURN(urn)
	name, ok := strings.CutPrefix(u.Name, "0-defaultservice-")
	if err != nil || !ok || u.Version != "$latest" {
		return yr.Function{}, false
	}
	f := yr.Function{URN: urn, Kind: yr.KindSDK}
	switch {
	case name == "cpp":
		f.Runtime = "cpp11"
	case name == "go":
		f.Runtime = "go1.26"
	case name == "java":
		f.Runtime = "java1.8"
	case name == "py", name == "default":
		f.Runtime = "python3"
	case strings.HasPrefix(name, "py3"):
		f.Runtime = "python3." + name[3:]
	default:
		return yr.Function{}, false
	}
	return f, true
}
