package rest

import (
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// maxListed bounds the instances and the log files of one response.
const maxListed = 100_000

// Amounts are logical resources in millicores, MB and cards. Alloc is what is still allocatable.
type Amounts struct {
	CapCPU   float64 `json:"cap_cpu"`
	CapMem   float64 `json:"cap_mem"`
	CapNPU   float64 `json:"cap_npu"`
	AllocCPU float64 `json:"alloc_cpu"`
	AllocMem float64 `json:"alloc_mem"`
	AllocNPU float64 `json:"alloc_npu"`
}

// Resources are those of all living nodes.
type Resources struct {
	Amounts
	Nodes int `json:"proxy_num"`
}

// Unit is a node, or its agent.
type Unit struct {
	Hostname string `json:"hostname"`
	Status   string `json:"status"`
	Address  string `json:"address"`
	Amounts
}

// Components is the tree of nodes and their agents. A node of yr has one agent.
type Components struct {
	Amounts
	Nodes      []Unit            `json:"nodes"`
	Components map[string][]Unit `json:"components"`
}

// Instance is an instance or a stateless worker.
type Instance struct {
	ID         string  `json:"id"`
	Status     string  `json:"status"`
	CreateTime int64   `json:"create_time"` // seconds since 1970
	JobID      yr.Job  `json:"job_id"`
	PID        int     `json:"pid"`
	IP         string  `json:"ip"`
	NodeID     yr.Node `json:"node_id"`
	AgentID    yr.Node `json:"agent_id"`
	ParentID   string  `json:"parent_id"` // always empty
	CPU        float64 `json:"required_cpu"`
	Memory     float64 `json:"required_mem"`
	GPU        float64 `json:"required_gpu"`
	NPU        float64 `json:"required_npu"`
	Restarted  int     `json:"restarted"`
	ExitDetail string  `json:"exit_detail"`
}

// InstanceCounts includes ended instances while `yr why` remembers them.
type InstanceCounts struct {
	Total   int `json:"total"`
	Running int `json:"running"`
	Exited  int `json:"exited"`
	Fatal   int `json:"fatal"`
}

// ClusterStatus is the response in the layout of Ray's autoscaler.
type ClusterStatus struct {
	Result bool   `json:"result"`
	Msg    string `json:"msg"`
	Data   struct {
		ClusterStatus string `json:"clusterStatus"`
	} `json:"data"`
}

func (a *Amounts) add(n yr.NodeView) {
	if n.Down() {
		return
	}
	a.CapCPU += n.Capacity[yr.CPU]
	a.CapMem += n.Capacity[yr.Memory]
	a.CapNPU += cards(n.Capacity, "NPU")
	a.AllocCPU += n.Available[yr.CPU]
	a.AllocMem += n.Available[yr.Memory]
	a.AllocNPU += cards(n.Available, "NPU")
}

// cards adds up the resources KIND/MODEL/count.
func cards(resources map[string]float64, kind string) (sum float64) {
	for name, amount := range resources {
		if name == kind || strings.HasPrefix(name, kind+"/") && strings.HasSuffix(name, "/count") {
			sum += amount
		}
	}
	return sum
}

func (h Handler) resources(r *http.Request) (all Resources, _ error) {
	c, err := h.components(r)
	return Resources{c.Amounts, len(c.Components)}, err
}

func (h Handler) components(r *http.Request) (Components, error) {
	nodes, err := h.Nodes(r.Context())
	c := Components{Nodes: []Unit{}, Components: map[string][]Unit{}}
	for _, n := range nodes {
		u := Unit{Hostname: string(n.ID), Status: "alive", Address: n.Address}
		u.add(n)
		c.add(n)
		if n.Down() {
			u.Status = n.State.String()
		} else {
			c.Components[u.Hostname] = []Unit{u}
			u.Status = "healthy"
		}
		c.Nodes = append(c.Nodes, u)
	}
	return c, err
}

func (h Handler) units(r *http.Request) ([]Unit, error) {
	c, err := h.components(r)
	return c.Nodes, err
}

func (h Handler) unit(r *http.Request) (Unit, error) {
	units, err := h.units(r)
	if err != nil {
		return Unit{}, err
	}
	at := slices.IndexFunc(units, func(u Unit) bool { return u.Hostname == r.PathValue("id") })
	if at < 0 {
		return Unit{}, yr.E("show a node", yr.ObjectNotFound, "there is no node %.80q; GET /api/v1/components lists them", r.PathValue("id"))
	}
	return units[at], nil
}

func (h Handler) instances(r *http.Request) ([]Instance, error) {
	if r.URL.Query().Get("parent_id") != "" {
		return nil, yr.E("list instances", yr.ParamInvalid, "yr does not record the parents of instances; GET /yr/v1/instances?job= lists those of a job")
	}
	nodes, err := h.Nodes(r.Context())
	if err != nil {
		return nil, err
	}
	ips := map[yr.Node]string{}
	for _, n := range nodes {
		ips[n.ID], _, _ = net.SplitHostPort(n.Address)
	}
	page := h.API.AllInstances(r.Context(), maxListed)
	list := make([]Instance, len(page.Items))
	for i, v := range page.Items {
		list[i] = Instance{
			ID: v.ID.String(), Status: v.State, CreateTime: v.Since.Unix(), JobID: v.Job, PID: v.PID, IP: ips[v.Node], NodeID: v.Node, AgentID: v.Node,
			CPU: v.Resources[yr.CPU], Memory: v.Resources[yr.Memory], GPU: cards(v.Resources, "GPU"), NPU: cards(v.Resources, "NPU"), Restarted: v.Restarts,
		}
		if v.State != yr.StateRunning.String() {
			list[i].ExitDetail = v.Reason
		}
	}
	return list, requireAllNodes(page.Unreachable)
}

func (h Handler) instance(r *http.Request) (Instance, error) {
	list, err := h.instances(r)
	if at := slices.IndexFunc(list, func(in Instance) bool { return in.ID == r.PathValue("id") }); at >= 0 {
		return list[at], nil
	}
	if err == nil {
		err = yr.E("show an instance", yr.InstanceNotFound, "there is no instance %.80q; GET /yr/v1/why/ID says why one has ended", r.PathValue("id"))
	}
	return Instance{}, err
}

func (h Handler) instanceCounts(r *http.Request) (InstanceCounts, error) {
	o := h.API.Overview(r.Context())
	counts := InstanceCounts{
		Running: o.Instances[yr.StateRunning.String()], Exited: o.Instances[yr.StateExited.String()], Fatal: o.Instances[yr.StateFatal.String()],
	}
	for _, n := range o.Instances {
		counts.Total += n
	}
	return counts, requireAllNodes(o.Unreachable)
}

// clusterStatus groups the instances that wait for resources by what they ask for.
func (h Handler) clusterStatus(w http.ResponseWriter, r *http.Request) {
	page := h.API.AllInstances(r.Context(), maxListed)
	if err := requireAllNodes(page.Unreachable); err != nil {
		fail(w, codeResources, err)
		return
	}
	demands := map[string]int{}
	for _, v := range page.Items {
		if v.State == yr.StateNew.String() || v.State == yr.StateScheduling.String() {
			demands[demand(v.Resources)]++
		}
	}
	text := []string{"Resources:", "Demands:"}
	for _, shape := range slices.Sorted(maps.Keys(demands)) {
		text = append(text, shape+": "+strconv.Itoa(demands[shape])+"+ pending tasks/actors")
	}
	status := ClusterStatus{Result: true, Msg: "Got formatted cluster status."}
	status.Data.ClusterStatus = strings.Join(text, "\n")
	httpapi.JSON(w, status)
}

// demand writes resources as Ray does: CPU in cores, memory in bytes.
func demand(resources map[string]float64) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(resources)) {
		amount := resources[name]
		switch name {
		case yr.CPU:
			amount /= 1000
		case yr.Memory:
			name, amount = "memory", amount*(1<<20)
		}
		parts = append(parts, fmt.Sprintf("'%s':%.2f", name, amount))
	}
	return "{" + strings.Join(parts, ", ") + "}"
}
