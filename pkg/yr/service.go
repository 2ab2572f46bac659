package yr

import (
	"cmp"
	"strings"
	"time"
)

// Service says how a function of KindService takes requests. Times are in seconds.
type Service struct {
	Interface   string `json:"interface,omitempty"` // as it was found when the code was checked
	Runtime     string `json:"runtime,omitempty"`   // likewise; empty if its host does not say
	Sticky      bool   `json:"sticky,omitempty"`    // likewise: the application keeps the state of its visitors
	Initializer string `json:"initializer,omitempty"`
	PreStop     string `json:"pre_stop,omitempty"`

	Timeout        int `json:"timeout,omitempty"`
	InitTimeout    int `json:"init_timeout,omitempty"`
	PreStopTimeout int `json:"pre_stop_timeout,omitempty"`
	IdleTime       int `json:"idle_time,omitempty"` // after which an instance that is not needed ends

	Instances   Bounds `json:"instances,omitzero"`
	Concurrency int    `json:"concurrency,omitempty"` // requests at once in one instance
	RoundRobin  bool   `json:"round_robin,omitempty"` // instances take turns; else the least loaded one is next
	OneShot     bool   `json:"one_shot,omitempty"`    // each request has a fresh instance

	QueueTimeout int `json:"queue_timeout,omitempty"` // 0: a request waits while the queue can move, up to Timeout
	QueueLength  int `json:"queue_length,omitempty"`

	// Affinity is AffinityCookie, AffinityNone, or AffinityHeader and a header's name. Empty leaves it to the application.
	Affinity string `json:"affinity,omitempty"`

	Command   string `json:"command,omitempty"`    // a shell command that runs in place of the handler
	ReadyPath string `json:"ready_path,omitempty"` // answers once the command is ready; empty: its port is enough
	NoPort    bool   `json:"no_port,omitempty"`    // the command takes no requests, and is only kept running

	Sessions   bool `json:"sessions,omitempty"`   // sessions have histories, and their requests take turns
	Contexts   bool `json:"contexts,omitempty"`   // no instance serves two session contexts
	Idempotent bool `json:"idempotent,omitempty"` // a request may run again when its instance died
	Public     bool `json:"public,omitempty"`     // callers need no token; the draft says it for all versions
}

// What a service's code can be: a handler of events, or a web application.
const (
	InterfaceEvent = "event"
	InterfaceASGI  = "asgi"
	InterfaceWSGI  = "wsgi"

	InterfaceHTTP       = "http"       // a command that listens on a port
	InterfaceBackground = "background" // a command that does not
)

// The values of Service.Affinity.
const (
	AffinityCookie = "cookie"
	AffinityNone   = "none"
	AffinityHeader = "header:"
)

// IsWebApp reports whether an interface is served below /apps/.
func IsWebApp(kind string) bool {
	return kind == InterfaceASGI || kind == InterfaceWSGI || kind == InterfaceHTTP
}

// Limits of a Service.
const (
	MaxInstances       = 1000
	MaxConcurrency     = 500
	MaxTimeout         = 100 * 24 * 3600
	MaxPreStopTimeout  = 180
	MaxQueueLength     = 100_000
	DefaultQueueLength = 1000
)

// WithDefaults fills in what was not said.
func (s Service) WithDefaults() Service {
	s.Timeout = cmp.Or(s.Timeout, 900)
	s.InitTimeout = cmp.Or(s.InitTimeout, 300)
	s.PreStopTimeout = cmp.Or(s.PreStopTimeout, 10)
	s.IdleTime = cmp.Or(s.IdleTime, 60)
	s.Instances.Max = cmp.Or(s.Instances.Max, max(100, s.Instances.Min))
	s.Concurrency = cmp.Or(s.Concurrency, 100)
	s.QueueLength = cmp.Or(s.QueueLength, DefaultQueueLength)
	if s.OneShot {
		s.Concurrency = 1
	}
	return s
}

// Bounds are how many instances there are at least and at most.
type Bounds struct {
	Min int `json:"min"`
	Max int `json:"max"`
}

// An Alias is a name that stands for versions of a function: for Version, unless weights or rules say otherwise.
type Alias struct {
	Version     string   `json:"version"`
	Description string   `json:"description,omitempty"`
	Revision    string   `json:"revision"`
	Weights     []Weight `json:"weights,omitempty"`
	Rules       []string `json:"rules,omitempty"`    // "key:op:value", about the parameters of a request
	AnyRule     bool     `json:"any_rule,omitempty"` // one of them is enough; else all must hold
	Gray        string   `json:"gray,omitempty"`     // the version for requests of which they hold
}

// Weight is a version's share of requests.
type Weight struct {
	Version string `json:"version"`
	Percent int    `json:"percent"`
}

// Demand is what the scheduler is told of a pool of a service's instances. A slot is room for one request.
type Demand struct {
	Bounds
	Concurrency int // slots of an instance
	IdleTime    time.Duration

	Ready, Starting int // instances
	Used, Wanted    int // slots that are taken, and that the queue waits for

	QueuedSince time.Time     // when the queue was last empty
	Duration    time.Duration // of recent requests; 0: none has ended yet
	Needed      []time.Time   // Needed[i] is when i+1 instances were last needed

	Failures int       // starts in a row that failed by the function's own fault
	Failed   time.Time // the last of them
	Crowded  time.Time // when the last start found no room; zero if it did
}

// Need notes that so many instances are needed now.
func (d *Demand) Need(now time.Time, instances int) {
	for len(d.Needed) < instances {
		d.Needed = append(d.Needed, now)
	}
	if instances > 0 {
		d.Needed[instances-1] = now
	}
}

// Took notes that a request has ended after that time, before its slot is given back.
func (d *Demand) Took(now time.Time, took time.Duration) {
	const memory = 8 // requests
	d.Need(now, (d.Used+d.Concurrency-1)/d.Concurrency)
	d.Duration = cmp.Or(d.Duration, took)
	d.Duration += (took - d.Duration) / memory
}

// Placement is where a worker is to start.
type Placement struct {
	ID    ID     // under which its room is held
	Node  Node   // empty: nowhere now
	Waits string // for what, if no node has room now; it may wait in the line of Node
}

// Scaling is the scheduler's answer.
type Scaling struct {
	Start, Stop int  // instances
	Refuse      bool // nobody will serve the queue
}

// ServiceView shows a version of a function that takes requests.
type ServiceView struct {
	URN       string `json:"urn"`
	Tenant    Tenant `json:"tenant"`
	Name      string `json:"name"` // SERVICE/FUNCTION
	Version   string `json:"version"`
	Interface string `json:"interface,omitempty"`
	Node      Node   `json:"node,omitempty"` // that has its queue; empty while it rests
	Bounds
	Instances int    `json:"instances"`
	Starting  int    `json:"starting"`
	Running   int    `json:"running"` // requests
	Queued    int    `json:"queued"`
	Reason    string `json:"reason,omitempty"` // why the last instance did not start

	URL      string           `json:"url,omitempty"`      // at the node that was asked
	Failures []ServiceFailure `json:"failures,omitempty"` // the last ones that the node with the queue has seen, the newest first
}

// ServiceFailure is a request that has failed.
type ServiceFailure struct {
	Request   string    `json:"request"`
	At        time.Time `json:"at"`
	Message   string    `json:"message"`
	Traceback string    `json:"traceback,omitempty"`
}

// Path is where the frontend serves the function; empty if it takes no requests.
func (f *Function) Path() string {
	u, _ := ParseURN(f.URN)
	service, name := u.Service()
	if u != u.Draft() {
		name += ":" + u.Version
	}
	switch kind := f.Service.Interface; {
	case kind == InterfaceBackground:
		return ""
	case !IsWebApp(kind):
		return "/invocations/" + string(u.Tenant) + "/" + service + "/" + name + "/"
	case u.Tenant != DefaultTenant:
		return "/apps/" + string(u.Tenant) + "@" + service + "/" + name + "/"
	}
	return "/apps/" + service + "/" + name + "/"
}

// AtRest is the view of a service that has neither instances nor requests.
func (f *Function) AtRest() ServiceView {
	u, _ := ParseURN(f.URN)
	service, name := u.Service()
	return ServiceView{
		URN: f.URN, Tenant: u.Tenant, Name: service + "/" + name, Version: u.Version, Interface: f.Service.Interface, Bounds: f.Service.Instances,
	}
}

// ServiceLabel begins a label of each instance of a service. The function's URN follows, with slashes for colons.
const ServiceLabel = "service="

// ServiceOf returns SERVICE/FUNCTION for the labels of an instance of a service, and "" for others.
func ServiceOf(labels []string) string {
	for _, label := range labels {
		if urn, ok := strings.CutPrefix(label, ServiceLabel); ok {
			if u, err := ParseURN(strings.ReplaceAll(urn, "/", ":")); err == nil {
				service, name := u.Service()
				return service + "/" + name
			}
		}
	}
	return ""
}
