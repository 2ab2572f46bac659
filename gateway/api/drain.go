package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"yr/gateway/fanout"
	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// progressInterval is how often what still runs is counted.
const progressInterval = time.Second

// Evict ends what runs on a node, after it had some time to end by itself.
func Evict(ctx context.Context, c Cluster, node yr.Node, grace time.Duration) error {
	if grace > 0 {
		err := c.Drain(ctx, node, grace)
		if yr.CodeOf(err) != yr.DeadlineExceeded {
			return err
		}
	}
	return c.Evict(ctx, node)
}

// drain empties a node: ?timeout= is how long it may take.
func (a *API) drain(w http.ResponseWriter, r *http.Request) {
	timeout, err := wait(r.URL.Query(), "timeout", httpapi.DefaultDrain)
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	a.whileEmptying(w, r, timeout, func(ctx context.Context, node yr.Node, used time.Duration) error {
		if used > 0 {
			timeout = max(timeout-used, time.Millisecond)
		}
		return a.options.Cluster.Drain(ctx, node, timeout)
	})
}

// evict empties a node at once, after ?grace=.
func (a *API) evict(w http.ResponseWriter, r *http.Request) {
	grace, err := wait(r.URL.Query(), "grace", httpapi.DefaultGrace)
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	a.whileEmptying(w, r, max(grace, httpapi.DefaultDrain), func(ctx context.Context, node yr.Node, _ time.Duration) error {
		return Evict(ctx, a.options.Cluster, node, grace)
	})
}

// vacate moves the applications with lasting folders off a node. It returns how long that took, or 0 if there were none.
func (a *API) vacate(ctx context.Context, node yr.Node, timeout time.Duration, tell func(string)) (time.Duration, error) {
	if a.options.Vacate == nil || timeout <= 0 { // the drain refuses such a timeout
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	began, hasMoved := time.Now(), false
	err := a.options.Vacate(ctx, node, func(note string) {
		hasMoved = true
		tell(note)
	})
	if !hasMoved {
		return 0, err
	}
	return time.Since(began), err
}

// whileEmptying first gives applications moveTime to leave a node. Then it tells what still runs there until do has
// emptied it. A client that goes away ends the waiting; the node stays cordoned.
func (a *API) whileEmptying(w http.ResponseWriter, r *http.Request, moveTime time.Duration,
	do func(_ context.Context, _ yr.Node, used time.Duration) error,
) {
	node := yr.Node(r.PathValue("node"))
	view, err := a.nodeView(r.Context(), node)
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	controller := http.NewResponseController(w)
	lines := json.NewEncoder(w)
	lines.SetEscapeHTML(false)
	begun := false
	tell := func(p httpapi.DrainProgress) {
		if !begun {
			begun = true
			w.Header().Set("Content-Type", "application/x-ndjson")
		}
		_ = lines.Encode(p) // a client that has gone cancels the context
		_ = controller.Flush()
	}
	used, err := a.vacate(r.Context(), node, moveTime, func(note string) { tell(httpapi.DrainProgress{Node: node, Note: note}) })
	if err != nil && !begun {
		httpapi.Fail(w, err)
		return
	}
	if err != nil {
		tell(httpapi.DrainProgress{Node: node, Error: &httpapi.Error{Code: yr.CodeOf(err), Message: err.Error()}})
		return
	}
	ended := make(chan error, 1)
	go func() { ended <- do(r.Context(), node, used) }()
	ticks := time.NewTicker(progressInterval)
	defer ticks.Stop()
	for {
		select {
		case err := <-ended:
			switch {
			case err == nil:
				tell(httpapi.DrainProgress{Node: node, Done: true})
			case !begun && yr.CodeOf(err) != yr.DeadlineExceeded:
				httpapi.Fail(w, err)
			default:
				left := a.running(r.Context(), view)
				left.Error = &httpapi.Error{Code: yr.CodeOf(err), Message: err.Error() + describeLeft(&left)}
				tell(left)
			}
			return
		case <-ticks.C:
			tell(a.running(r.Context(), view))
		}
	}
}

func (a *API) nodeView(ctx context.Context, node yr.Node) (yr.NodeView, error) {
	nodes, err := a.options.Cluster.Nodes(ctx)
	if err != nil {
		return yr.NodeView{}, err
	}
	at := slices.IndexFunc(nodes, func(n yr.NodeView) bool { return n.ID == node })
	if at < 0 {
		return yr.NodeView{}, yr.E("find node", yr.ParamInvalid, "there is no node %.80q; `yr nodes` lists them", node)
	}
	return nodes[at], nil
}

// maxCounted bounds how many instances are looked at for a line of progress.
const maxCounted = 1000

// running counts what runs on a node: instances that have a process, and calls.
// All nodes are asked, since an instance is listed by its home.
func (a *API) running(ctx context.Context, n yr.NodeView) httpapi.DrainProgress {
	p := httpapi.DrainProgress{Node: n.ID}
	query := url.Values{"node": {string(n.ID)}}
	others, missed := a.options.Fan.Others(ctx)
	instances := gather(ctx, a.options.Fan, list[yr.InstanceView]{
		"/yr/v1/instances", a.selected(query, func(v yr.InstanceView) bool { return v.Class != "" }), byInstance,
	}, others, fanout.Concerning(n.ID, missed), query, 0, maxCounted)
	for _, v := range instances.Items {
		if v.PID > 0 {
			p.Instances++
		}
	}
	calls := gather(ctx, a.options.Fan, a.ownCalls(query), others, nil, query, 0, 1)
	p.Calls = calls.Total
	if missed := instances.Unreachable; len(missed) > 0 {
		p.Reason = missed[0].Reason
	}
	left := a.left(ctx, n)
	p.Left, p.More = left.Items, left.Total-len(left.Items)
	return p
}

// maxNamed bounds what a line of progress names.
const maxNamed = 10

// remainders lists what keeps this node from being empty.
func (a *API) remainders(w http.ResponseWriter, r *http.Request) {
	page(w, r, a.options.Source.Remainders())
}

// drainBlockers lists the first drain blockers of any node.
func (a *API) drainBlockers(w http.ResponseWriter, r *http.Request) {
	node, err := a.nodeView(r.Context(), yr.Node(r.PathValue("node")))
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	httpapi.JSON(w, a.left(r.Context(), node))
}

// left asks a node for the first of those. One of an earlier version names none.
func (a *API) left(ctx context.Context, n yr.NodeView) httpapi.Page[yr.Remainder] {
	l := list[yr.Remainder]{path: "/yr/v1/remainders", compare: yr.Remainder.Compare}
	others := []yr.NodeView{n}
	if n.ID == a.self() {
		l.own, others = a.options.Source.Remainders(), nil
	}
	return gather(ctx, a.options.Fan, l, others, nil, nil, 0, maxNamed)
}

// describeLeft returns what is left, as the end of an error's message.
func describeLeft(p *httpapi.DrainProgress) string {
	var text strings.Builder
	for _, left := range p.Left {
		text.WriteString("\n  " + left.String())
	}
	if p.More > 0 {
		fmt.Fprintf(&text, "\n  and %d more", p.More)
	}
	return text.String()
}
