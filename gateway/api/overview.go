package api

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"yr/gateway/fanout"
	"yr/gateway/httpapi"
	"yr/gateway/usage"
	"yr/pkg/yr"
)

const (
	overviewPath = "/yr/v1/overview"
	usagePath    = "/yr/v1/usage"
	trafficPath  = "/yr/v1/services/traffic"
	ownersPath   = "/yr/v1/owners"
)

// Overview is the summary of the whole cluster.
type Overview struct {
	yr.Summary
	TasksWaiting int `json:"tasks_waiting"`
	TasksRunning int `json:"tasks_running"`

	Unreachable []httpapi.Unreachable `json:"unreachable,omitempty"`
}

// Owner adds up the objects that one session owns on one node.
type Owner struct {
	Owner   string  `json:"owner"`
	Job     yr.Job  `json:"job"`
	Node    yr.Node `json:"node"`
	Objects int     `json:"objects"`
	Memory  uint64  `json:"memory"` // bytes in this node's memory
	Disk    uint64  `json:"disk"`   // bytes that were spilled
	Remote  uint64  `json:"remote"` // bytes on other nodes
}

// Aggregates serves the routes that aggregate: overview, usage, traffic and owners.
type Aggregates struct {
	*API
	Summary  func() yr.Summary
	Recorder *usage.Recorder
	Tasks    func() (waiting, running int) // of the projects that this master owns; may be nil
}

// Register adds these routes and those of log files to mux.
func (a Aggregates) Register(mux *http.ServeMux) {
	mux.HandleFunc("GET "+overviewPath, httpapi.JSONHandler(a.overview))
	mux.HandleFunc("GET "+usagePath, a.usage)
	mux.HandleFunc("GET "+trafficPath, a.traffic)
	mux.HandleFunc("GET "+ownersPath, a.owners)
	mux.HandleFunc("GET "+logFilesPath, a.logFiles)
	mux.HandleFunc("GET "+logFilesPath+"/{name}", a.logFile)
}

func (a Aggregates) overview(r *http.Request) (any, error) {
	if local, err := httpapi.Flag(r.URL.Query(), "local"); local || err != nil {
		return a.ownOverview(), err
	}
	return a.Overview(r.Context()), nil
}

// Overview adds up the summaries of all nodes.
func (a Aggregates) Overview(ctx context.Context) Overview {
	all := a.ownOverview()
	others, missed := a.options.Fan.Others(ctx)
	unreachable := fanout.Get(ctx, a.options.Fan, others, overviewPath, url.Values{"local": {"1"}}, func(_ yr.NodeView, o Overview) { all.add(o) })
	all.Unreachable = slices.Concat(missed, unreachable)
	return all
}

func (o *Overview) add(other Overview) {
	for state, n := range other.Instances {
		o.Instances[state] += n
	}
	o.Calls += other.Calls
	o.Tiers.Add(other.Tiers)
	o.TasksWaiting += other.TasksWaiting
	o.TasksRunning += other.TasksRunning
	for _, issue := range other.Waiting {
		o.AddWaiting(issue)
	}
	for _, issue := range other.Failed {
		o.AddFailed(issue)
	}
}

func (a Aggregates) ownOverview() Overview {
	o := Overview{Summary: yr.Summary{Instances: map[string]int{}, Waiting: []yr.Issue{}, Failed: []yr.Issue{}}}
	own := Overview{Summary: a.Summary()}
	for _, g := range a.options.Source.Groups() {
		if g.State == "pending" {
			own.AddWaiting(yr.Issue{Kind: "group", ID: g.ID.String(), Name: g.Name, State: g.State, Reason: g.Reason, Since: g.Since})
		}
	}
	for _, state := range []string{"broken", "stuck"} {
		views, _ := a.options.Source.Streams("", "", state, httpapi.DefaultLimit)
		for _, s := range views {
			own.AddWaiting(yr.Issue{Kind: "stream", ID: s.Name, State: s.State, Reason: s.Reason})
		}
	}
	if a.Tasks != nil {
		own.TasksWaiting, own.TasksRunning = a.Tasks()
	}
	o.add(own)
	return o
}

// usage lists the last ?samples= samples of each machine, or of ?node=.
func (a Aggregates) usage(w http.ResponseWriter, r *http.Request) {
	samples, err := httpapi.Number(r.URL.Query(), "samples", 1, 1, usage.MaxSamples)
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	var own []usage.Machine
	if !differs(r.URL.Query().Get("node"), string(a.self())) {
		own = append(own, a.Recorder.Machine(samples))
	}
	serve(a.API, w, r, list[usage.Machine]{usagePath, own, func(a, b usage.Machine) int { return cmp.Compare(a.Node, b.Node) }})
}

// traffic lists the load of services, of all or of ?tenant=. With ?name=0@SERVICE@FUNCTION[:VERSION] it has their history too.
func (a Aggregates) traffic(w http.ResponseWriter, r *http.Request) {
	active, err := httpapi.Flag(r.URL.Query(), "active")
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	tenant, name := r.URL.Query().Get("tenant"), r.URL.Query().Get("name")
	wanted := func(u yr.URN) bool { return !differs(tenant, string(u.Tenant)) }
	if name != "" {
		u := yr.URN{Tenant: cmp.Or(yr.Tenant(tenant), yr.DefaultTenant)}
		u.Name, u.Version, _ = strings.Cut(name, ":")
		wanted = httpapi.MatchURN(u)
	}
	byURN := func(a, b usage.Traffic) int { return cmp.Or(cmp.Compare(a.URN, b.URN), cmp.Compare(a.Node, b.Node)) }
	serve(a.API, w, r, list[usage.Traffic]{trafficPath, a.Recorder.Traffic(wanted, name != "", active), byURN})
}

// owners lists the owners of objects, the largest in memory first.
func (a Aggregates) owners(w http.ResponseWriter, r *http.Request) {
	sums, self := map[Owner]Owner{}, a.self()
	for _, v := range a.options.Source.Objects() {
		key := Owner{Owner: v.Owner, Job: v.Job, Node: self}
		sum := cmp.Or(sums[key], key)
		sum.Objects++
		switch v.Where {
		case "disk":
			sum.Disk += v.Size
		case "remote":
			sum.Remote += v.Size
		default:
			sum.Memory += v.Size
		}
		sums[key] = sum
	}
	largest := func(a, b Owner) int {
		return cmp.Or(cmp.Compare(b.Memory, a.Memory), cmp.Compare(a.Owner, b.Owner), cmp.Compare(a.Job, b.Job), cmp.Compare(a.Node, b.Node))
	}
	serve(a.API, w, r, list[Owner]{ownersPath, slices.SortedFunc(maps.Values(sums), largest), largest})
}
