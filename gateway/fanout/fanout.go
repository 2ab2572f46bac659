// Package fanout puts a question to every node of the cluster, and names those
// that did not answer.
//
// It is bounded: so many nodes at a time, so long for each and for all. A node
// that hangs or is gone costs its own time, and is missed by name, never silently.
package fanout

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"yr/gateway/httpapi"
	"yr/gateway/nodeclient"
	"yr/pkg/httpclient"
	"yr/pkg/yr"
)

const (
	// NodeTimeout is how long one node may take to answer.
	NodeTimeout = 2 * time.Second
	// Parallel is how many nodes are asked at a time.
	Parallel = 64
	// wholeTimeout bounds the whole question; below nodeclient.DefaultTimeout, so that the
	// asker gets what there is.
	wholeTimeout = 8 * time.Second
)

// Options of a Fan.
type Options struct {
	Self yr.Node
	// Nodes lists the nodes of the cluster; nil: there is only this one.
	Nodes func(context.Context) ([]yr.NodeView, error)
	Dial  httpclient.Dial // connects to a node's address; nil: plain TCP
	Token string          // sent with every question; empty where Dial proves who asks
}

// Fan asks the other nodes.
type Fan struct {
	options Options
	many    *nodeclient.Pool

	mu    sync.Mutex
	known []yr.NodeView // the last answer of Nodes
}

// New makes a Fan.
func New(o Options) *Fan { return &Fan{options: o, many: nodeclient.NewPool(o.Dial, o.Token)} }

// Close gives idle connections back.
func (f *Fan) Close() { f.many.Close() }

// Alone reports whether there are no other nodes to ask.
func (f *Fan) Alone() bool { return f.options.Nodes == nil }

// Others lists the other nodes that can be asked, and names those that are silent but not dead.
// If no leader has a list of nodes, it uses the last list, and an entry without a node says so.
func (f *Fan) Others(ctx context.Context) ([]yr.NodeView, []httpapi.Unreachable) {
	if f.Alone() {
		return nil, nil
	}
	nodes, missed := f.members(ctx)
	for _, n := range nodes {
		if n.Silent && n.ID != f.options.Self {
			reason := "it is unreachable; " + yr.GiveUpAdvice(n.ID)
			missed = append(missed, httpapi.Unreachable{Node: n.ID, Address: n.Address, Reason: reason})
		}
	}
	return slices.DeleteFunc(nodes, func(n yr.NodeView) bool {
		return n.ID == f.options.Self || n.Down()
	}), missed
}

// Concerning keeps those entries of Others that can affect a request to one node.
func Concerning(node yr.Node, missed []httpapi.Unreachable) []httpapi.Unreachable {
	return slices.DeleteFunc(missed, func(u httpapi.Unreachable) bool { return u.Node != "" && u.Node != node })
}

// Node finds a node by its name, a lost one too.
func (f *Fan) Node(ctx context.Context, id yr.Node) (yr.NodeView, bool) {
	return f.find(ctx, func(n yr.NodeView) bool { return n.ID == id })
}

// Home finds the node where an ID was born, by the tag in it.
func (f *Fan) Home(ctx context.Context, id string) (yr.NodeView, bool) {
	if len(id) != yr.IDLen {
		return yr.NodeView{}, false
	}
	return f.find(ctx, func(n yr.NodeView) bool { return n.Tag != "" && strings.HasPrefix(id, n.Tag) })
}

func (f *Fan) find(ctx context.Context, is func(yr.NodeView) bool) (yr.NodeView, bool) {
	if f.Alone() {
		return yr.NodeView{}, false
	}
	nodes, _ := f.members(ctx)
	if at := slices.IndexFunc(nodes, is); at >= 0 {
		return nodes[at], true
	}
	return yr.NodeView{}, false
}

func (f *Fan) members(ctx context.Context) ([]yr.NodeView, []httpapi.Unreachable) {
	ctx, cancel := context.WithTimeout(ctx, NodeTimeout)
	defer cancel()
	nodes, err := f.options.Nodes(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil {
		return slices.Clone(f.known), []httpapi.Unreachable{{
			Reason: "the list of nodes is not to be had, so the nodes that were known last were asked: " + err.Error(),
		}}
	}
	f.known = slices.Clone(nodes)
	return slices.Clone(nodes), nil
}

// At asks one node; the caller bounds the question with its context.
func (f *Fan) At(n yr.NodeView) *nodeclient.Client { return f.many.At(n.Address) }

// Each puts a question to nodes, many at a time, and gives each answer to take,
// one at a time. It returns who did not answer.
func Each[V any](ctx context.Context, f *Fan, nodes []yr.NodeView,
	question func(context.Context, *nodeclient.Client) (V, error), take func(yr.NodeView, V),
) []httpapi.Unreachable {
	ctx, cancel := context.WithTimeout(ctx, wholeTimeout)
	defer cancel()
	var next atomic.Int64
	var mu sync.Mutex // take and missed
	var missed []httpapi.Unreachable
	var askers sync.WaitGroup
	for range min(Parallel, len(nodes)) {
		askers.Go(func() {
			for {
				at := int(next.Add(1)) - 1
				if at >= len(nodes) {
					return
				}
				n := nodes[at]
				value, err := one(ctx, f.At(n), question)
				mu.Lock()
				if err != nil {
					missed = append(missed, httpapi.Unreachable{Node: n.ID, Address: n.Address, Reason: err.Error()})
				} else {
					take(n, value)
				}
				mu.Unlock()
			}
		})
	}
	askers.Wait()
	slices.SortFunc(missed, func(a, b httpapi.Unreachable) int { return cmp.Compare(a.Node, b.Node) })
	return missed
}

func one[V any](ctx context.Context, at *nodeclient.Client, question func(context.Context, *nodeclient.Client) (V, error)) (V, error) {
	ctx, cancel := context.WithTimeout(ctx, NodeTimeout)
	defer cancel()
	return question(ctx, at)
}

// Get is Each for a GET request that is the same for every node.
func Get[V any](ctx context.Context, f *Fan, nodes []yr.NodeView, path string, query url.Values, take func(yr.NodeView, V)) []httpapi.Unreachable {
	return Each(ctx, f, nodes, func(ctx context.Context, node *nodeclient.Client) (v V, err error) {
		err = node.Get(ctx, path, query, &v)
		return v, err
	}, take)
}
