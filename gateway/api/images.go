package api

// The routes of the nodes' caches of container images.

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"yr/gateway/fanout"
	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

func byImage(a, b yr.ImageView) int {
	return cmp.Or(cmp.Compare(a.Node, b.Node), slices.Compare(a.References, b.References), cmp.Compare(a.Digest, b.Digest))
}

func (a *API) withNode(views []yr.ImageView) []yr.ImageView {
	for i := range views {
		views[i].Node = a.self()
	}
	slices.SortFunc(views, byImage)
	return views
}

func (a *API) images(w http.ResponseWriter, r *http.Request) {
	var own []yr.ImageView
	if a.options.Images != nil && !differs(r.URL.Query().Get("node"), string(a.self())) {
		own = a.withNode(a.options.Images.List())
	}
	serve(a, w, r, list[yr.ImageView]{httpapi.ImagesPath, own, byImage})
}

// changeImage pulls or removes ?name= on ?node=, or on all nodes that run containers. The page has the images, and
// names the nodes that failed as unreachable.
func (a *API) changeImage(r *http.Request) (any, error) {
	name, only := r.URL.Query().Get("name"), r.URL.Query().Get("node")
	if name == "" {
		return nil, yr.E("images", yr.ParamInvalid, "name the image with ?name=")
	}
	ctx, cancel := context.WithTimeout(r.Context(), httpapi.PullTimeout)
	defer cancel()
	if r.URL.Query().Has("local") {
		views, err := a.changeOwnImage(ctx, r.Method, name)
		return httpapi.Page[yr.ImageView]{Items: views, Total: len(views)}, err
	}
	nodes, missed := a.options.Fan.Others(ctx)
	if only != "" {
		missed = fanout.Concerning(yr.Node(only), missed)
	}
	nodes = slices.DeleteFunc(append(nodes, a.options.Source.Node()), func(n yr.NodeView) bool {
		return n.Labels[yr.RuntimeLabel] == "" || differs(only, string(n.ID))
	})
	if len(nodes) == 0 {
		return nil, yr.E("images", yr.ParamInvalid, "no such node runs containers; see `yr nodes` and `yr doctor`")
	}
	all := httpapi.Page[yr.ImageView]{Items: []yr.ImageView{}, Unreachable: missed}
	var mu sync.Mutex
	var requests errgroup.Group
	requests.SetLimit(fanout.Parallel)
	for _, n := range nodes {
		requests.Go(func() error {
			views, err := a.changeImageOn(ctx, n, r.Method, name)
			mu.Lock()
			defer mu.Unlock()
			all.Items, all.Total = append(all.Items, views...), all.Total+len(views)
			if err != nil {
				all.Unreachable = append(all.Unreachable, httpapi.Unreachable{Node: n.ID, Reason: yr.Reason(err)})
			}
			return nil
		})
	}
	err := requests.Wait()
	slices.SortFunc(all.Items, byImage)
	return all, err
}

func (a *API) changeImageOn(ctx context.Context, n yr.NodeView, method, name string) ([]yr.ImageView, error) {
	if n.ID == a.self() {
		return a.changeOwnImage(ctx, method, name)
	}
	var changed httpapi.Page[yr.ImageView]
	err := a.options.Fan.At(n).Do(ctx, method, httpapi.ImagesPath, url.Values{"name": {name}, "local": {"1"}}, &changed)
	return changed.Items, err
}

func (a *API) changeOwnImage(ctx context.Context, method, name string) ([]yr.ImageView, error) {
	if a.options.Images == nil {
		return nil, yr.E("images", yr.ParamInvalid, "node %s runs no containers; see `yr doctor`", a.self())
	}
	if method == http.MethodDelete {
		removed, err := a.options.Images.Remove(name)
		return a.withNode(removed), err
	}
	pulled, err := a.options.Images.Pull(ctx, name)
	if err != nil {
		return nil, err
	}
	return a.withNode([]yr.ImageView{pulled}), nil
}
