package gateway

// The routes of the cluster's edition, and of the old defaults that programs have met.

import (
	"context"
	"encoding/json"
	"io"
	"net/http"

	"yr/gateway/httpapi"
	"yr/pkg/edition"
	"yr/pkg/edition/encounters"
	"yr/pkg/yr"
)

const maxEditionChange = 1 << 10

// Edition is the cluster's edition, as this node applies it.
type Edition interface {
	Current() edition.Edition
	View(ctx context.Context) (httpapi.ClusterEdition, error)
	Raise(ctx context.Context, change httpapi.EditionChange) (httpapi.ClusterEdition, error)
	// AdmitLocalUser decides about a request of the daemon's user or root that has no token.
	AdmitLocalUser() bool
}

func editionRows() []rule {
	return []rule{
		row("GET "+httpapi.OldRulesPath, view, filtered, "The old defaults that programs have met.").
			returns(httpapi.OldRules{}),
		row("GET "+httpapi.EditionPath, admin, clusterWide, "The cluster's edition, and the old defaults on each node.").
			returns(httpapi.ClusterEdition{}),
		row("POST "+httpapi.EditionPath, admin, clusterWide, "Raise the cluster's edition.").
			takes(httpapi.EditionChange{}).returns(httpapi.ClusterEdition{}),
	}
}

func (g *Gateway) registerEdition(mux *http.ServeMux) {
	e := g.options.Edition
	if e == nil {
		return
	}
	mux.HandleFunc("GET "+httpapi.EditionPath, httpapi.JSONHandler(func(r *http.Request) (any, error) {
		return e.View(r.Context())
	}))
	mux.HandleFunc("GET "+httpapi.OldRulesPath, httpapi.JSONHandler(g.oldRules))
	mux.HandleFunc("POST "+httpapi.EditionPath, httpapi.JSONHandler(func(r *http.Request) (any, error) {
		var change httpapi.EditionChange
		body := json.NewDecoder(io.LimitReader(r.Body, maxEditionChange))
		body.DisallowUnknownFields() // a misspelled dry_run must not raise the edition
		if err := body.Decode(&change); err != nil || change.Edition == "" {
			return nil, yr.E("raise the edition", yr.ParamInvalid,
				`the body must be like {"edition": %q, "dry_run": false}`, edition.Newest)
		}
		return e.Raise(r.Context(), change)
	}))
}

func (g *Gateway) oldRules(r *http.Request) (any, error) {
	met := httpapi.OldRules{Items: []edition.Encounter{}}
	if g.options.Records == nil {
		return met, nil
	}
	list, err := encounters.List(r.Context(), g.options.Records, yr.Tenant(r.URL.Query().Get("tenant")))
	met.Items = append(met.Items, list...)
	return met, err
}

// admitsWithoutToken reports whether a request is a local user's that needs no token.
func (g *Gateway) admitsWithoutToken(r *http.Request) bool {
	isLocalWork := (forServices(r) || forActors(r)) && fromLocalUser(r)
	return isLocalWork && (g.options.Edition == nil || g.options.Edition.AdmitLocalUser())
}
