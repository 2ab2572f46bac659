package gateway

// The routes of the settings that the cluster stores.

import (
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"yr/gateway/httpapi"
	"yr/pkg/clusterconfig"
	"yr/pkg/config"
	"yr/pkg/yr"
)

const maxSettingsChange = 64 << 10

// Settings are the stored settings of the cluster.
type Settings interface {
	// Change deletes groups, sets keys, and returns the result. Without either it only reads.
	Change(ctx context.Context, set config.Values, reset []string) (clusterconfig.Record, error)
}

func settingsRows() []rule {
	return []rule{
		row("GET "+httpapi.SettingsPath, admin, clusterWide, "The settings that the cluster stores, without secrets.").
			returns(httpapi.ClusterSettings{}),
		row("POST "+httpapi.SettingsPath, admin, clusterWide, "Change those settings.").
			takes(httpapi.SettingsChange{}).returns(httpapi.ClusterSettings{}),
	}
}

func (g *Gateway) registerSettings(mux *http.ServeMux) {
	if g.options.Settings == nil {
		return
	}
	mux.HandleFunc("GET "+httpapi.SettingsPath, httpapi.JSONHandler(func(r *http.Request) (any, error) {
		return g.changeSettings(r.Context(), httpapi.SettingsChange{})
	}))
	mux.HandleFunc("POST "+httpapi.SettingsPath, httpapi.JSONHandler(func(r *http.Request) (any, error) {
		var change httpapi.SettingsChange
		body := json.NewDecoder(io.LimitReader(r.Body, maxSettingsChange))
		body.DisallowUnknownFields()
		if err := body.Decode(&change); err != nil {
			return nil, yr.E("change the cluster's settings", yr.ParamInvalid,
				`the body must be like {"set": {"values.backup.keep": "48"}, "reset": ["actors"]}, and at most 64 KiB`)
		}
		httpapi.SetAuditSubject(r.Context(), strings.Join(append(slices.Sorted(maps.Keys(change.Set)), change.Reset...), " "))
		return g.changeSettings(r.Context(), change)
	}))
}

func (g *Gateway) changeSettings(ctx context.Context, change httpapi.SettingsChange) (httpapi.ClusterSettings, error) {
	record, err := g.options.Settings.Change(ctx, change.Set, change.Reset)
	view := httpapi.ClusterSettings{Groups: []httpapi.SettingsGroup{}}
	for _, name := range slices.Sorted(maps.Keys(record.Groups)) {
		stored := record.Groups[name]
		kind, _ := config.FindGroup(name)
		group := httpapi.SettingsGroup{Name: name, Values: map[string]string{}, Master: stored.Master, Live: kind.Live}
		for key, value := range stored.Values {
			group.Values[key] = clusterconfig.Shown(key, value)
		}
		view.Groups = append(view.Groups, group)
	}
	return view, err
}
