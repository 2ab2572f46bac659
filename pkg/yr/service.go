package yr

import (
	"cmp"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Service says how a function of KindService takes requests. Times are in seconds.
type Service struct {
	Interface   string `json:"interface,omitempty"` // detected when the code is checked
	Runtime     string `json:"runtime,omitempty"`   // also detected; empty if the host does not report it
	Sticky      bool   `json:"sticky,omitempty"`    // also detected: the application keeps state for each client
	Port        int    `json:"port,omitempty"`      // assigned when the code is checked: the draft, a web application, is at / of this port
	Initializer string `json:"initializer,omitempty"`
	PreStop     string `json:"pre_stop,omitempty"`

	Timeout        int `json:"timeout,omitempty"`
	InitTimeout    int `json:"init_timeout,omitempty"`
	PreStopTimeout int `json:"pre_stop_timeout,omitempty"`
	IdleTime       int `json:"idle_time,omitempty"` // after which an instance that is not needed ends

	Instances   Bounds `json:"instances,omitzero"`
	Concurrency int    `json:"concurrency,omitempty"` // requests at once in one instance
	RoundRobin  bool   `json:"round_robin,omitempty"` // if false, the least loaded instance gets the next request
	OneShot     bool   `json:"one_shot,omitempty"`    // each request has a fresh instance

	QueueTimeout int `json:"queue_timeout,omitempty"` // 0: a request waits while the queue can move, up to Timeout
	QueueLength  int `json:"queue_length,omitempty"`

	// Affinity is AffinityCookie, AffinityNone, or AffinityHeader and a header's name. Empty leaves it to the application.
	Affinity string `json:"affinity,omitempty"`

	// Buffer says whether the node holds the bodies of slow visitors. If it is nil, the interface and the edition decide.
	Buffer *bool `json:"buffer,omitempty"`
	// Files are the lasting folders that nodes serve, by URL path. The draft's value applies to all versions.
	Files map[string]string `json:"files,omitempty"`

	Command   string `json:"command,omitempty"`    // a shell command that runs in place of the handler
	NoPort    bool   `json:"no_port,omitempty"`    // the command takes no requests, and is only kept running
	MinUptime int    `json:"min_uptime,omitempty"` // after which a command without a port has started; 0 means 5
	Once      bool   `json:"once,omitempty"`       // the cluster never runs two copies of the command at a time

	// The health check is one of these. Without any, loaded code or an open port means ready.
	ReadyPath    string `json:"ready_path,omitempty"`    // of a web application: answers with a status below 400
	ReadyCommand string `json:"ready_command,omitempty"` // of a command: exits with 0
	ReadyEvent   string `json:"ready_event,omitempty"`   // of a handler: JSON for which it returns a result

	Sessions   bool `json:"sessions,omitempty"`   // sessions have histories, and the requests of a session run one at a time
	Contexts   bool `json:"contexts,omitempty"`   // no instance serves two session contexts
	Idempotent bool `json:"idempotent,omitempty"` // a request may run again when its instance died
	Public     bool `json:"public,omitempty"`     // callers need no token; the draft's value applies to all versions

	UsesAppData bool `json:"uses_app_data,omitempty"` // detected when the code is checked: it names $YR_APP_DATA
}

// HasHealthCheck reports whether the service declares a health check.
func (s Service) HasHealthCheck() bool {
	return s.ReadyPath != "" || s.ReadyCommand != "" || s.ReadyEvent != ""
}

// The values of Service.Interface.
const (
	InterfaceEvent = "event"
	InterfaceASGI  = "asgi"
	InterfaceWSGI  = "wsgi"

	InterfaceHTTP       = "http"       // a command that listens on a port
	InterfaceBackground = "background" // a command without a port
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

// WithDefaults fills in the unset fields.
func (s Service) WithDefaults() Service {
	s.Timeout = cmp.Or(s.Timeout, 900)
	s.InitTimeout = cmp.Or(s.InitTimeout, 300)
	s.PreStopTimeout = cmp.Or(s.PreStopTimeout, 10)
	s.IdleTime = cmp.Or(s.IdleTime, 60)
	if s.Once {
		s.Instances = Bounds{Min: cmp.Or(s.Instances.Min, 1), Max: cmp.Or(s.Instances.Max, 1)}
	}
	s.Instances.Max = cmp.Or(s.Instances.Max, max(100, s.Instances.Min))
	s.Concurrency = cmp.Or(s.Concurrency, 100)
	s.QueueLength = cmp.Or(s.QueueLength, DefaultQueueLength)
	if s.OneShot {
		s.Concurrency = 1
	}
	return s
}

// Bounds are the minimum and maximum number of instances.
type Bounds struct {
	Min int `json:"min"`
	Max int `json:"max"`
}

// An Alias routes requests to versions of a function: to Version, unless weights or rules choose another version.
type Alias struct {
	Version     string   `json:"version"`
	Description string   `json:"description,omitempty"`
	Revision    string   `json:"revision"`
	Weights     []Weight `json:"weights,omitempty"`
	Rules       []string `json:"rules,omitempty"`    // "key:op:value", about the parameters of a request
	AnyRule     bool     `json:"any_rule,omitempty"` // one matching rule is enough; otherwise all rules must match
	Gray        string   `json:"gray,omitempty"`     // the version for requests that match the rules
}

// Weight is a version's share of requests.
type Weight struct {
	Version string `json:"version"`
	Percent int    `json:"percent"`
}

// Demand describes a pool of a service's instances to the scheduler. A slot is the capacity for one request.
type Demand struct {
	Bounds
	Concurrency int // slots of an instance
	IdleTime    time.Duration

	Ready, Starting int // instances
	Used, Wanted    int // slots that are taken, and that the queue waits for

	QueuedSince time.Time     // when the queue was last empty
	Duration    time.Duration // of recent requests; 0: none has ended yet
	Needed      []time.Time   // Needed[i] is when i+1 instances were last needed

	Failures     int       // consecutive starts that failed because of the function's code
	Failed       time.Time // the time of the last such failure
	NoCapacityAt time.Time // when the last start failed for lack of capacity, or zero
}

// Need records the number of instances that are needed now.
func (d *Demand) Need(now time.Time, instances int) {
	for len(d.Needed) < instances {
		d.Needed = append(d.Needed, now)
	}
	if instances > 0 {
		d.Needed[instances-1] = now
	}
}

// Took records the duration of a finished request. Call it before the request's slot is released.
func (d *Demand) Took(now time.Time, took time.Duration) {
	const memory = 8 // requests
	d.Need(now, (d.Used+d.Concurrency-1)/d.Concurrency)
	d.Duration = cmp.Or(d.Duration, took)
	d.Duration += (took - d.Duration) / memory
}

// Placement is where a worker is to start.
type Placement struct {
	ID     ID     // identifies the reservation
	Node   Node   // empty if no node is available now
	Waits  string // the reason if no node has capacity now; the worker may then queue on Node
	Growth Growth // with Waits
}

// NoRoom returns the error of work that cannot wait for this placement.
func (p *Placement) NoRoom(op string) error {
	return E(op, ResourceNotEnough, "%s", p.Waits).WithGrowth(p.Growth)
}

// Scaling is the scheduler's decision.
type Scaling struct {
	Start, Stop int  // instances
	Refuse      bool // no instance will serve the queue
}

// ServiceView shows a version of a function that takes requests.
type ServiceView struct {
	URN       string `json:"urn"`
	Tenant    Tenant `json:"tenant"`
	Name      string `json:"name"` // SERVICE/FUNCTION
	Version   string `json:"version"`
	Interface string `json:"interface,omitempty"`
	Node      Node   `json:"node,omitempty"` // the owner of the queue; empty while the service is idle
	Bounds
	Instances int    `json:"instances"`
	Starting  int    `json:"starting"`
	Running   int    `json:"running"` // requests
	Queued    int    `json:"queued"`
	Reason    string `json:"reason,omitempty"` // why the last instance did not start

	URL      string           `json:"url,omitempty"`      // at the node that was asked
	Failures []ServiceFailure `json:"failures,omitempty"` // the recent failures that the owner of the queue has seen, the newest first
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

// URL is where a node serves the function, given the base URLs of its frontend's port and its public port, which may be
// empty. The result is empty if the function takes no requests there.
func (f *Function) URL(frontend, public string) string {
	u, _ := ParseURN(f.URN)
	isDraft, isSite := u == u.Draft(), len(f.Hosts) > 0
	base := frontend
	if f.Service.Public || isSite {
		base = cmp.Or(public, frontend)
	}
	at, err := url.Parse(base)
	switch {
	case err != nil || base == "" || f.Path() == "":
		return ""
	case isDraft && isSite && public != "":
		if f.Hosts[0] != AnyHost {
			at.Host = net.JoinHostPort(f.Hosts[0], at.Port())
		}
	case isDraft && !isSite && f.Service.Port != 0:
		at.Host = net.JoinHostPort(at.Hostname(), strconv.Itoa(f.Service.Port))
	default:
		return base + f.Path()
	}
	return at.String() + "/"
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
