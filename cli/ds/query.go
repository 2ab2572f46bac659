package ds

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"yr/gateway/client"
	"yr/pkg/yr"
)

// The bounds of one query.
const (
	queryPatience = 5 * time.Second
	maxQueryKeys  = 100_000
	maxQueryKey   = 1 << 20
	maxQueryBytes = 4 << 20
	maxQueryError = 1024 // bytes of the text that is shown
)

// A Query asks who decides about keys: all workers, or those of some keys.
type Query struct {
	Etcd        string // where the membership is: one of the two
	Coordinator string
	Cluster     string // its name
	Routes      bool
	Keys        []string // with Routes
}

// clusterView and routeView are the answers, failedView is why there is none. The
// order of their fields is what scripts have seen from openYuanrong.
type clusterView struct {
	Schema  string     `json:"schema_version"`
	Cluster string     `json:"cluster_name"`
	Status  string     `json:"status"`
	Version uint64     `json:"topology_version"`
	Nodes   []nodeView `json:"nodes"`
}

type nodeView struct {
	Address string   `json:"worker_address"`
	Health  string   `json:"health"`
	State   string   `json:"state"`
	Ranges  []string `json:"hash_ranges"`
}

type routeView struct {
	Schema  string  `json:"schema_version"`
	Cluster string  `json:"cluster_name"`
	Status  string  `json:"status"`
	Version uint64  `json:"topology_version"`
	Routes  []route `json:"routes"`
}

type route struct {
	Address string   `json:"worker_address"`
	Keys    []string `json:"keys"` // as they were given, repeated ones too
	Health  string   `json:"health"`
}

type failedView struct {
	Schema  string `json:"schema_version"`
	Cluster string `json:"cluster_name"`
	Status  string `json:"status"`
	Error   string `json:"error"`
}

const querySchema = "1.0"

// Run prints one JSON object, the answer or why there is none, and reports whether
// it is the answer.
func (q *Query) Run(ctx context.Context, out io.Writer) bool {
	ctx, cancel := context.WithTimeout(ctx, queryPatience)
	defer cancel()
	answer, err := q.answer(ctx)
	if err != nil {
		text := strings.ReplaceAll(err.Error(), "/datasystem", "<redacted-keyspace>")
		answer = failedView{querySchema, q.Cluster, statusOf(err), strings.ToValidUTF8(text[:min(len(text), maxQueryError)], "")}
	}
	enc := json.NewEncoder(out)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	_ = enc.Encode(answer) // nobody reads it any more
	return err == nil
}

func (q *Query) answer(ctx context.Context) (any, error) {
	if err := q.check(); err != nil {
		return nil, err
	}
	v, nodes, err := q.ask(ctx)
	if err != nil {
		return nil, err
	}
	if q.Routes {
		return routeView{querySchema, q.Cluster, "OK", v.Version, routes(v, q.Keys)}, nil
	}
	return clusterView{querySchema, q.Cluster, "OK", v.Version, workers(v, nodes)}, nil
}

func (q *Query) check() error {
	const op = "query"
	if (q.Etcd == "") == (q.Coordinator == "") {
		return yr.E(op, yr.ParamInvalid, "give exactly one of --etcd_address and --coordinator_address")
	}
	if !q.Routes {
		return nil
	}
	if len(q.Keys) == 0 || len(q.Keys) > maxQueryKeys {
		return yr.E(op, yr.ParamInvalid, "%d keys were given; give 1 to %d after --keys", len(q.Keys), maxQueryKeys)
	}
	total := 0
	for _, key := range q.Keys {
		total += len(key)
		if key == "" || len(key) > maxQueryKey || total > maxQueryBytes {
			return yr.E(op, yr.ParamInvalid, "a key has 1 to %d bytes, and all together at most %d", maxQueryKey, maxQueryBytes)
		}
	}
	return nil
}

// ask puts the question to any node that answers; each of them knows.
func (q *Query) ask(ctx context.Context) (v yr.DataView, nodes []yr.NodeView, err error) {
	if q.Coordinator != "" {
		return askNode(ctx, q.Coordinator, os.Getenv("YR_TOKEN"))
	}
	members, token, err := q.members(ctx)
	if err != nil {
		return v, nil, err
	}
	err = yr.E("query", yr.Communication, "no worker of cluster %q is registered at %s", q.Cluster, q.Etcd)
	for _, address := range members {
		if v, nodes, err = askNode(ctx, address, token); err == nil {
			return v, nodes, nil
		}
	}
	return v, nil, err
}

func askNode(ctx context.Context, address, token string) (v yr.DataView, nodes []yr.NodeView, err error) {
	c := client.TCP(address, token)
	defer c.Close()
	if v, err = c.DataSystem(ctx); err == nil {
		nodes, err = c.Nodes(ctx)
	}
	return v, nodes, err
}

// workers lists those that have keys, or will or would have some, and those that
// were lost lately.
func workers(v yr.DataView, nodes []yr.NodeView) []nodeView {
	list := []nodeView{}
	for _, w := range v.Workers {
		list = append(list, nodeView{w.Address, w.Health, w.State, w.Ranges})
	}
	for _, n := range nodes {
		known := slices.ContainsFunc(v.Workers, func(w yr.DataWorkerView) bool { return w.Node == n.ID })
		if n.State.HasEnded() && !known {
			list = append(list, nodeView{n.Address, "UNHEALTHY", "FAILED", []string{}})
		}
	}
	slices.SortFunc(list, func(a, b nodeView) int { return strings.Compare(a.Address, b.Address) })
	return list
}

// routes groups keys by who decides about them, in the order in which they were given.
func routes(v yr.DataView, keys []string) []route {
	owner := make([]int, yr.Slots) // index in v.Workers, or none
	const none = -1
	for slot := range owner {
		owner[slot] = none
	}
	for i, w := range v.Workers {
		for _, text := range w.Ranges {
			for _, slot := range slotsIn(text) {
				owner[slot] = i
			}
		}
	}
	list := []route{}
	place := map[int]int{} // in list, by owner
	for _, key := range keys {
		at := owner[yr.SlotOf(yr.DefaultTenant, []byte(key))]
		i, ok := place[at]
		if !ok {
			i = len(list)
			place[at] = i
			r := route{Health: "RECOVERING"} // its worker died just now
			if at != none {
				r.Address, r.Health = v.Workers[at].Address, v.Workers[at].Health
			}
			list = append(list, r)
		}
		list[i].Keys = append(list[i].Keys, key)
	}
	return list
}

// slotsIn lists the slots of a range of the ring, "(start,end]" or "[start,end]".
func slotsIn(text string) []int {
	var open rune
	var start, end uint32
	if _, err := fmt.Sscanf(text, "%c%d,%d]", &open, &start, &end); err != nil {
		return nil // of a version that speaks otherwise
	}
	if open == '(' {
		start++ // the ring has no end: after the last comes the first
	}
	width := end - start // less one
	slots := make([]int, 0, width>>20+1)
	for at := start; ; at += 1 << 20 {
		slots = append(slots, int(at>>20))
		if end-at < 1<<20 {
			return slots
		}
	}
}

// statusOf is what the data system calls the reason of a failure.
func statusOf(err error) string {
	switch yr.CodeOf(err) {
	case yr.ParamInvalid:
		return "Invalid parameter"
	case yr.Unauthorized:
		return "Not authorized"
	case yr.Communication, yr.InitConnection:
		return "RPC unavailable"
	case yr.DeadlineExceeded:
		return "RPC deadline exceeded"
	}
	return "Runtime error"
}
