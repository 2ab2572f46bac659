package api

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"time"

	"yr/pkg/yr"
)

// chainTimeout bounds the requests that follow one chain of waits.
const chainTimeout = 5 * time.Second

// followChain continues a trail on the other nodes to which its chain of waits leads.
func (a *API) followChain(ctx context.Context, e *yr.Explanation) {
	ctx, cancel := context.WithTimeout(ctx, chainTimeout)
	defer cancel()
	type step struct {
		id   string
		node yr.Node
	}
	seen := []step{{e.ID, e.Node}}
	for e.Chain.NextID != "" && len(e.Trail) < yr.MaxTrail {
		next := step{e.Chain.NextID, e.Chain.NextNode}
		if slices.Contains(seen, next) {
			e.EndInCycle(next.id)
			return
		}
		seen = append(seen, next)
		part, err := a.whyOn(ctx, next.node, next.id)
		if err != nil {
			e.Trail = append(e.Trail, fmt.Sprintf("node %s does not say what %s waits for: %s", next.node, next.id, yr.Reason(err)))
			return
		}
		e.Trail = append(e.Trail, fmt.Sprintf("on node %s, %s %s is %s: %s", next.node, part.Kind, part.ID, part.State, part.Reason))
		lines := part.Trail[min(1, len(part.Trail)):] // the first line only describes the call or the worker
		part.Chain.Branches = part.Chain.Branches || e.Chain.Branches
		e.Trail, e.Chain = append(e.Trail, lines...), part.Chain
	}
}

func (a *API) whyOn(ctx context.Context, node yr.Node, id string) (e yr.Explanation, err error) {
	n, ok := a.options.Fan.Node(ctx, node)
	if !ok {
		return e, yr.E("why", yr.Communication, "it is not a member of the cluster")
	}
	err = a.options.Fan.At(n).Get(ctx, "/yr/v1/why/"+url.PathEscape(id), url.Values{"local": {"1"}}, &e)
	return e, err
}
