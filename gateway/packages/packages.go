// Package packages serves zips of code, at the paths where Ray's client uploads them.
package packages

import (
	"net/http"
	"strconv"

	"yr/gateway/httpapi"
	"yr/pkg/packages"
	"yr/pkg/yr"
)

type handler struct {
	store *packages.Store
}

// Register adds the routes; without a store there are none.
func Register(mux *http.ServeMux, store *packages.Store) {
	if store == nil {
		return
	}
	h := handler{store}
	mux.HandleFunc("GET /api/packages/{protocol}/{name}", h.get)
	mux.HandleFunc("PUT /api/packages/{protocol}/{name}", h.put)
	mux.HandleFunc("DELETE /api/packages/{protocol}/{name}", httpapi.JSONHandler(h.delete))
}

func uriOf(r *http.Request) string { return r.PathValue("protocol") + "://" + r.PathValue("name") }

func uploaderOf(r *http.Request) yr.Tenant {
	return packages.Uploader(httpapi.CallerTenant(r.Context()), yr.Tenant(r.URL.Query().Get("tenant")), uriOf(r))
}

// get describes a package: clients ask before they upload. With ?download=1 it sends the zip.
func (h handler) get(w http.ResponseWriter, r *http.Request) {
	download, err := httpapi.Flag(r.URL.Query(), "download")
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	find, tenant := h.store.FindUploaded, uploaderOf(r)
	if download {
		find, tenant = h.store.FindFor, httpapi.CallerTenant(r.Context())
	}
	p, err := find(r.Context(), tenant, uriOf(r))
	switch {
	case err != nil:
		httpapi.Fail(w, err)
	case !download:
		httpapi.JSON(w, p)
	default:
		w.Header().Set("Content-Type", "application/zip")
		w.Header().Set("Content-Length", strconv.FormatInt(p.Size, 10))
		_ = h.store.Copy(r.Context(), w, p) // after an error the client sees a short body
	}
}

func (h handler) put(w http.ResponseWriter, r *http.Request) {
	p, err := h.store.PutFor(r.Context(), uploaderOf(r), uriOf(r), httpapi.Upload(w, r))
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	httpapi.JSON(w, p)
}

func (h handler) delete(r *http.Request) (any, error) {
	return struct{}{}, h.store.DeleteFor(r.Context(), httpapi.CallerTenant(r.Context()), uriOf(r))
}
