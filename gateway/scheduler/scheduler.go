// Package scheduler is the HTTP interface of openYuanrong's function master:
// /global-scheduler/..., /instance-manager/... and the health probes. Scripts and
// `yr status` poll it. docs/http.md lists the routes, and README.md has their shapes.
package scheduler

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"slices"
	"strconv"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/edition"
	"yr/pkg/yr"
)

// Source is what the views are made of: the agent of this node.
type Source interface {
	Node() yr.NodeView
	Instances() []yr.InstanceView
}

// Options of the interface.
type Options struct {
	Source                 Source
	MasterAddress          string // ip:port of this interface; "" where this node is no master
	FrontendURL, PublicURL string // "" where there is none
	Frontend, MetaService  string // ip:port; "" where there is none
	Actors                 string // where Spawn's SDKs connect
	MetaStore              string // ip:port[,...] of etcd; "" while it listens on no port

	Edition func() edition.Edition // of the cluster; may be nil

	// Of several nodes; nil: there is only this one.
	Nodes     func(context.Context) ([]yr.NodeView, error)
	Instances func(ctx context.Context, most int) httpapi.Page[yr.InstanceView]
	Cordon    func(ctx context.Context, node yr.Node, cordoned bool) error
	Evict     func(ctx context.Context, node yr.Node, grace time.Duration) error
	Pools     func(context.Context) (yr.PoolStatus, error)

	NotReady func() string // why /health/ready fails, or ""; nil: it never does

	Now func() time.Time

	RecordedSandboxes httpapi.RecordedSandboxes
	IsSandboxID       func(string) bool // may be nil
}

// Scheduler answers the routes.
type Scheduler struct {
	options Options
}

// New makes a Scheduler.
func New(o Options) *Scheduler {
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Scheduler{options: o}
}

// HealthPaths are answered without a token.
var HealthPaths = []string{
	"/serverless/v1/componentshealth", "/global-scheduler/healthy", "/local-scheduler/healthy", "/function-agent/healthy",
	"/health", "/health/live", "/health/ready",
}

// Register adds the routes to mux.
func (s *Scheduler) Register(mux *http.ServeMux) {
	for _, path := range HealthPaths {
		mux.HandleFunc("GET "+path, s.healthy)
	}
	mux.HandleFunc("GET /global-scheduler/masterinfo", s.masterInfo)
	mux.HandleFunc("GET /global-scheduler/queryagentcount", s.agentCount)
	mux.HandleFunc("GET /global-scheduler/resources", s.resources)
	mux.HandleFunc("POST /global-scheduler/resources", s.resources)
	mux.HandleFunc("GET /global-scheduler/queryagents", s.agents)
	mux.HandleFunc("GET /global-scheduler/scheduling_queue", s.queue)
	mux.HandleFunc("POST /global-scheduler/node/localschedulingstatus", s.cordon(true))
	mux.HandleFunc("DELETE /global-scheduler/node/localschedulingstatus", s.cordon(false))
	mux.HandleFunc("POST /global-scheduler/evictagent", s.evict)
	mux.HandleFunc("GET /instance-manager/queryinstances", s.instances)
	mux.HandleFunc("GET /instance-manager/query-tenant-instances", s.tenantInstances)
	mux.HandleFunc("GET /instance-manager/named-ins", s.namedInstances)
	mux.HandleFunc("GET /api/instances", s.summaries)
	mux.HandleFunc("GET /instance-manager/query-debug-instances", notOffered("debug instances are not offered by this version; GET /instance-manager/queryinstances lists all"))
	mux.HandleFunc("GET /resource-group/rgroup", notOffered("resource groups are not offered by this version; ask for resources in the options of functions and instances"))
}

// healthy answers 200 once the gateway serves, which is after the agent does.
// Upstream demands the headers Node-ID and PID; here they may be left out, but if
// they are sent they must be this node's.
func (s *Scheduler) healthy(w http.ResponseWriter, r *http.Request) {
	node, pid := s.options.Source.Node().ID, strconv.Itoa(os.Getpid())
	if h := r.Header.Get("Node-ID"); h != "" && h != string(node) {
		httpapi.Fail(w, yr.E("health", yr.ParamInvalid, "this is node %q, not %.80q", node, h))
		return
	}
	if h := r.Header.Get("PID"); h != "" && h != pid {
		httpapi.Fail(w, yr.E("health", yr.ParamInvalid, "this is process %s, not %.20q", pid, h))
		return
	}
	if r.URL.Path == "/health/ready" && s.options.NotReady != nil && s.options.NotReady() != "" {
		// The reason names the masters, and this route asks for no token.
		httpapi.Write(w, http.StatusServiceUnavailable, httpapi.Error{Code: yr.Communication, Message: "this node is not ready; `yr health` on it says why"})
		return
	}
	httpapi.JSON(w, map[string]string{"status": "ok", "node": string(node)})
}

type strangerKey struct{}

// Stranger marks a request that has proved nothing: it learns where the masters
// are, which is what it needs in order to join, and no more.
func Stranger(ctx context.Context) context.Context {
	return context.WithValue(ctx, strangerKey{}, true)
}

func (s *Scheduler) masterInfo(w http.ResponseWriter, r *http.Request) {
	nodes, err := s.nodes(r.Context())
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	info := httpapi.MasterInfo{MasterAddress: s.options.MasterAddress, MetaStoreAddress: s.options.MetaStore, Masters: []string{}}
	for _, n := range nodes {
		if n.Leader {
			info.Masters = slices.Insert(info.Masters, 0, s.joinAddress(n))
		} else if n.Master && !n.Down() {
			info.Masters = append(info.Masters, s.joinAddress(n))
		}
	}
	if info.MasterAddress == "" && len(info.Masters) > 0 {
		info.MasterAddress = info.Masters[0]
	}
	if s.options.Edition != nil {
		info.Edition = string(s.options.Edition())
	}
	if r.Context().Value(strangerKey{}) == nil {
		info.Frontend, info.MetaService = s.options.Frontend, s.options.MetaService
		info.FrontendURL, info.PublicURL = s.options.FrontendURL, s.options.PublicURL
		info.Actors = s.options.Actors
		for _, n := range nodes {
			member := httpapi.TopologyMember{Name: string(n.ID), Address: n.Address}
			info.ScheduleTopo.Members = append(info.ScheduleTopo.Members, member)
		}
	}
	httpapi.JSON(w, info)
}

// joinAddress is where a master is joined: this one on the port that is meant
// for it, the others on the port that every node has.
func (s *Scheduler) joinAddress(n yr.NodeView) string {
	if s.options.MasterAddress != "" && n.ID == s.options.Source.Node().ID {
		return s.options.MasterAddress
	}
	return n.Address
}

func (s *Scheduler) agentCount(w http.ResponseWriter, r *http.Request) {
	nodes, err := s.nodes(r.Context())
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	ready := 0
	for _, n := range nodes {
		if !n.Down() {
			ready++
		}
	}
	httpapi.JSON(w, ready)
}

func (s *Scheduler) nodes(ctx context.Context) ([]yr.NodeView, error) {
	if s.options.Nodes == nil {
		return []yr.NodeView{s.options.Source.Node()}, nil
	}
	return s.options.Nodes(ctx)
}

// The time that evictagent gives, in seconds.
const (
	defaultEvict = 30
	maxEvict     = 6000
)

// evict empties a node: what runs there may end by itself for a while, and is
// then ended. It answers when that is done.
func (s *Scheduler) evict(w http.ResponseWriter, r *http.Request) {
	if s.options.Evict == nil {
		httpapi.NotOffered(w, "this daemon is a cluster of its own; there is no other node to which its work could go")
		return
	}
	var body struct {
		AgentID    string   `json:"agentID"`
		TimeoutSec *float64 `json:"timeoutSec"`
	}
	err := json.NewDecoder(r.Body).Decode(&body)
	seconds := float64(defaultEvict)
	if body.TimeoutSec != nil {
		seconds = *body.TimeoutSec
	}
	if err != nil || body.AgentID == "" || seconds < 0 || seconds > maxEvict {
		httpapi.Fail(w, yr.E("evict", yr.ParamInvalid, `send {"agentID":"NODE","timeoutSec":30}, with at most %d seconds`, maxEvict))
		return
	}
	if err := s.options.Evict(r.Context(), yr.Node(body.AgentID), time.Duration(seconds*float64(time.Second))); err != nil {
		httpapi.Fail(w, err)
		return
	}
	httpapi.JSON(w, map[string]any{"code": 0, "agentID": body.AgentID, "message": "success"})
}

func (s *Scheduler) cordon(cordoned bool) http.HandlerFunc {
	status := "normal"
	if cordoned {
		status = "evicting"
	}
	return func(w http.ResponseWriter, r *http.Request) {
		if s.options.Cordon == nil {
			httpapi.NotOffered(w, "this daemon is a cluster of its own; work has nowhere else to go")
			return
		}
		node := r.URL.Query().Get("node_id")
		if node == "" {
			httpapi.Fail(w, yr.E("cordon", yr.ParamInvalid, "say which node: ?node_id=..."))
			return
		}
		if err := s.options.Cordon(r.Context(), yr.Node(node), cordoned); err != nil {
			httpapi.Fail(w, err)
			return
		}
		httpapi.JSON(w, map[string]string{"status": status, "message": "success"})
	}
}

func notOffered(what string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { httpapi.NotOffered(w, what) }
}
