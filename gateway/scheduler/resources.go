package scheduler

import (
	"net/http"
	"strings"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// clusterUnit names the unit that sums up all nodes.
const clusterUnit = "InnerDomainScheduler"

// resources answers GET and POST; the header Type chooses the encoding.
func (s *Scheduler) resources(w http.ResponseWriter, r *http.Request) {
	if kind := r.Header.Get("Type"); kind != "" && !strings.EqualFold(kind, "json") {
		httpapi.Write(w, http.StatusUnsupportedMediaType, httpapi.Error{Code: yr.ParamInvalid,
			Message: "resources are offered as JSON only; send the header `Type: json`, or none"})
		return
	}
	nodes, err := s.nodes(r.Context())
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	httpapi.JSON(w, httpapi.Resources{Resource: clusterOf(nodes)})
}

func clusterOf(nodes []yr.NodeView) httpapi.ResourceUnit {
	capacity, available := map[string]float64{}, map[string]float64{}
	all := httpapi.ResourceUnit{ID: clusterUnit, OwnerID: clusterUnit, NodeLabels: map[string]string{}, Fragment: map[string]httpapi.ResourceUnit{}}
	for _, n := range nodes {
		if n.Down() {
			continue // nothing of it is to be had
		}
		for name, v := range n.Capacity {
			capacity[name] += v
		}
		for name, v := range n.Available {
			available[name] += v
		}
		fragment := httpapi.ResourceUnit{ID: string(n.ID), OwnerID: string(n.ID), NodeLabels: n.Labels}
		if fragment.NodeLabels == nil {
			fragment.NodeLabels = map[string]string{}
		}
		fill(&fragment, n.Capacity, n.Available)
		all.Fragment[fragment.ID] = fragment
	}
	fill(&all, capacity, available)
	return all
}

// fill sets the amounts. What a blocked worker has lent and not got back yet can
// make available negative; nothing negative is shown.
func fill(u *httpapi.ResourceUnit, capacity, available map[string]float64) {
	used := make(map[string]float64, len(capacity))
	shown := make(map[string]float64, len(capacity))
	for name, whole := range capacity {
		shown[name] = max(0, available[name])
		used[name] = whole - available[name]
	}
	u.Capacity = amounts(capacity, capacity)
	u.Allocatable = amounts(shown, capacity)
	u.ActualUse = amounts(used, capacity)
}

func amounts(values, limits map[string]float64) httpapi.Amounts {
	a := httpapi.Amounts{Resources: make(map[string]httpapi.Amount, len(values))}
	for name, v := range values {
		a.Resources[name] = httpapi.Amount{Scalar: httpapi.Scalar{Value: v, Limit: limits[name]}}
	}
	return a
}

// agent is a node as scripts know it.
type agent struct {
	AgentID  string             `json:"agentID"`
	NodeID   string             `json:"nodeID"`
	Address  string             `json:"address"`
	Status   string             `json:"status"`
	Capacity map[string]float64 `json:"capacity"`
}

func (s *Scheduler) agents(w http.ResponseWriter, r *http.Request) {
	nodes, err := s.nodes(r.Context())
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	list := make([]agent, len(nodes))
	for i, n := range nodes {
		list[i] = agent{AgentID: string(n.ID), NodeID: string(n.ID), Address: n.Address, Status: n.State.String(), Capacity: n.Capacity}
	}
	httpapi.JSON(w, struct {
		Count  int     `json:"count"`
		Agents []agent `json:"agents"`
	}{len(list), list})
}
