package gateway

// The routes of node pools.

import (
	"encoding/json"
	"io"
	"net/http"

	"yr/gateway/httpapi"
	"yr/pkg/credential"
	"yr/pkg/yr"
)

const maxJoinRequest = 4 << 10

const maxPoolChange = 64 << 10

func poolRows() []rule {
	return []rule{
		row("GET /yr/v1/pools", admin, clusterWide, "The work that waits for resources, and the node pools.").returns(yr.PoolStatus{}),
		row("POST /yr/v1/pools", admin, clusterWide, "Change, pause, empty or resume a pool.").takes(yr.PoolChange{}),
		lists[yr.PoolOffer](row("GET /yr/v1/pools/offers", view, shared, "The nodes that pools can add.")),
		row("POST "+credential.Path, everybody, shared, "Exchange the credential of a pool's new machine for the cluster's token.").
			unaudited().takes(credential.Request{}).returns(credential.Response{}),
	}
}

func (g *Gateway) registerPools(mux *http.ServeMux) {
	o := &g.options
	if o.Pools == nil || o.Records == nil {
		return
	}
	mux.HandleFunc("GET /yr/v1/pools", httpapi.JSONHandler(func(r *http.Request) (any, error) { return o.Pools(r.Context()) }))
	mux.HandleFunc("POST /yr/v1/pools", httpapi.JSONHandler(g.changePool))
	mux.HandleFunc("GET /yr/v1/pools/offers", httpapi.JSONHandler(g.poolOffers))
	mux.HandleFunc("POST "+credential.Path, httpapi.JSONHandler(func(r *http.Request) (any, error) {
		var request credential.Request
		err := json.NewDecoder(io.LimitReader(r.Body, maxJoinRequest)).Decode(&request)
		if err != nil || request.Node == "" {
			return nil, yr.E("join a pool", yr.ParamInvalid, "the body is not a request of `yr start --pool-credential`")
		}
		return credential.Serve(r.Context(), o.Records, o.ring()().Current, request)
	}))
}

func (g *Gateway) poolOffers(r *http.Request) (any, error) {
	status, err := g.options.Pools(r.Context())
	page := httpapi.Page[yr.PoolOffer]{Items: []yr.PoolOffer{}, Total: len(status.Pools)}
	for _, p := range status.Pools {
		offer := yr.PoolOffer{Name: p.Name, Resources: p.Resources, Max: p.Max, StartingSecondsAgo: p.StartingSecondsAgo}
		if p.State != "" {
			offer.Max = 0
		}
		page.Items = append(page.Items, offer)
	}
	return page, err
}

func (g *Gateway) changePool(r *http.Request) (any, error) {
	var change yr.PoolChange
	if err := json.NewDecoder(io.LimitReader(r.Body, maxPoolChange)).Decode(&change); err != nil {
		return nil, yr.E("change the pool", yr.ParamInvalid, "the body is not a change of at most %d KiB: %v", maxPoolChange>>10, err)
	}
	return struct{}{}, g.options.ChangePool(r.Context(), change)
}
