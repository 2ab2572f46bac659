package api

// The routes that move instances and large values between nodes.

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"time"

	"yr/gateway/fanout"
	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

const (
	// ValuesPath is the path at which a node takes large values from another.
	ValuesPath = "/yr/v1/values"

	maxInstances = 100_000
)

// Mover is the node's part in moves. Its fields are nil on a node that moves nothing.
type Mover struct {
	Instance   func(ctx context.Context, id yr.ID, to yr.Node, maxPause time.Duration) (yr.Move, error)
	TakeValues func(ctx context.Context, list []yr.LargeValue) (bytes uint64)
	Store      func() yr.StoreView // without copies
}

func (a *API) registerMoves(mux *http.ServeMux) {
	if a.options.Mover.Instance != nil {
		mux.HandleFunc("POST "+httpapi.MovePath, httpapi.JSONHandler(a.move))
		mux.HandleFunc("POST "+ValuesPath, httpapi.JSONHandler(a.takeValues))
		mux.HandleFunc("GET "+ValuesPath, func(w http.ResponseWriter, _ *http.Request) {
			httpapi.JSON(w, a.options.Mover.Store())
		})
	}
}

func (a *API) move(r *http.Request) (any, error) {
	ctx, query := r.Context(), r.URL.Query()
	to := yr.Node(query.Get("to"))
	maxPause, err := wait(query, "timeout", httpapi.DefaultMovePause)
	if err != nil {
		return nil, err
	}
	maxPause = max(maxPause, time.Millisecond)
	if id, err := yr.ParseID(query.Get("instance")); err == nil && query.Has("local") {
		return a.options.Mover.Instance(ctx, id, to, maxPause)
	}
	if to != "" {
		if _, err := a.nodeView(ctx, to); err != nil {
			return nil, err
		}
	}
	id, err := a.instanceCalled(ctx, query.Get("instance"))
	if err != nil {
		return nil, err
	}
	return a.MoveInstance(ctx, id, to, maxPause)
}

func (a *API) instanceCalled(ctx context.Context, name string) (yr.ID, error) {
	all := a.AllInstances(ctx, maxInstances)
	found := slices.DeleteFunc(all.Items, func(v yr.InstanceView) bool {
		return name == "" || v.Class == "" || v.Name != name && v.ID.String() != name
	})
	switch len(found) {
	case 0:
		return yr.ID{}, withMissed(noInstance(name), all.Unreachable)
	case 1:
		return found[0].ID, nil
	}
	return yr.ID{}, yr.E("move", yr.ParamInvalid, "%d instances are called %.80q; name one by its ID", len(found), name)
}

func noInstance(name string) error {
	return yr.E("move", yr.InstanceNotFound, "there is no instance %.80q; see `yr list instances`", name)
}

// MoveInstance finds the home of an instance, and has it move the instance.
func (a *API) MoveInstance(ctx context.Context, id yr.ID, to yr.Node, maxPause time.Duration) (yr.Move, error) {
	ctx, cancel := context.WithTimeout(ctx, maxPause+httpapi.MoveTimeout)
	defer cancel()
	moved, err := a.options.Mover.Instance(ctx, id, to, maxPause)
	if yr.CodeOf(err) != yr.InstanceNotFound {
		return moved, err
	}
	var home *yr.NodeView
	others, silent := a.options.Fan.Others(ctx)
	missed := fanout.Get(ctx, a.options.Fan, others, "/yr/v1/instances", url.Values{"id": {id.String()}, "local": {"1"}},
		func(n yr.NodeView, listed httpapi.Page[yr.InstanceView]) {
			if slices.ContainsFunc(listed.Items, func(v yr.InstanceView) bool { return v.ID == id }) {
				home = &n
			}
		})
	if home == nil {
		return moved, withMissed(noInstance(id.String()), append(silent, missed...))
	}
	query := url.Values{"instance": {id.String()}, "to": {string(to)}, "timeout": {maxPause.String()}, "local": {"1"}}
	err = a.options.Fan.At(*home).Do(ctx, http.MethodPost, httpapi.MovePath, query, &moved)
	if err != nil {
		return moved, yr.E("node "+string(home.ID), yr.CodeOf(err), "%s", yr.Reason(err))
	}
	return moved, nil
}

// PlacedInstances lists the instances of all nodes. It returns nil unless every node has responded.
func (a *API) PlacedInstances(ctx context.Context) []yr.InstanceView {
	all := a.AllInstances(ctx, maxInstances)
	if len(all.Unreachable) > 0 {
		return nil
	}
	return all.Items
}

func (a *API) takeValues(r *http.Request) (any, error) {
	var offered []yr.LargeValue
	if err := json.NewDecoder(r.Body).Decode(&offered); err != nil {
		return nil, yr.E("take values", yr.ParamInvalid, "the body is no list of values: %v", err)
	}
	return a.options.Mover.TakeValues(r.Context(), offered), nil
}

// OfferValues asks another node to take large values, and returns the bytes that it has taken.
func (a *API) OfferValues(ctx context.Context, to yr.NodeView, offered []yr.LargeValue) (taken uint64, err error) {
	err = a.options.Fan.At(to).Exchange(ctx, http.MethodPost, ValuesPath, nil, offered, &taken)
	return taken, err
}

// StoreOf asks another node for its shared memory without copies.
func (a *API) StoreOf(ctx context.Context, node yr.NodeView) (store yr.StoreView, err error) {
	ctx, cancel := context.WithTimeout(ctx, fanout.NodeTimeout)
	defer cancel()
	err = a.options.Fan.At(node).Get(ctx, ValuesPath, nil, &store)
	return store, err
}
