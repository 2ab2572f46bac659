// Package applications serves the HTTP API of applications and their secrets. Only the output of a one-off command
// can have the value of a variable.
package applications

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"yr/gateway/fanout"
	"yr/gateway/httpapi"
	"yr/pkg/packages"
	"yr/pkg/yr"
	sdk "yr/sdk/go/yr"
	"yr/workloads/applications"
	"yr/workloads/appspec"
)

// Handler serves the routes.
type Handler struct {
	Applications *applications.Applications
	Packages     *packages.Store
	Client       func(context.Context, yr.Tenant) (*sdk.Client, error) // returns a shared session with this node

	Node     yr.Node
	Fan      *fanout.Fan
	Problems func() map[string]string // of the services on this node, by URN
}

// Register adds the routes to mux.
func (h Handler) Register(mux *http.ServeMux) {
	mux.HandleFunc("GET "+ProblemsPath, func(w http.ResponseWriter, _ *http.Request) { httpapi.JSON(w, h.Problems()) })
	mux.HandleFunc("GET "+ChangedPath, h.serveChanged)
	mux.Handle("GET "+httpapi.ApplicationsPath, httpapi.JSONHandler(h.list))
	mux.Handle("POST "+httpapi.ApplicationsPath+"/{name}/releases", streaming(h.deploy))
	mux.Handle("POST "+httpapi.ApplicationsPath+"/{name}/commands", streaming(h.run))
	mux.HandleFunc("POST "+httpapi.ApplicationsPath+"/{name}/restore", h.restore)
	for route, handle := range map[string]func(*http.Request, applications.ID) (any, error){
		"GET ": h.get, "DELETE ": h.remove, "GET /attempts": h.attempts,
		"GET /releases": h.history, "POST /commands/{id}/input": h.input, "POST /rollback": h.rollback,
		"GET /secrets": h.secrets, "PATCH /secrets": h.changeSecrets, "POST /relocate": h.relocate,
	} {
		mux.Handle(strings.Replace(route, " ", " "+httpapi.ApplicationsPath+"/{name}", 1), httpapi.JSONHandler(func(r *http.Request) (any, error) {
			id, err := idOf(r)
			if err != nil {
				return nil, err
			}
			return handle(r, id)
		}))
	}
}

func (h Handler) list(r *http.Request) (any, error) {
	offset, limit, err := httpapi.Window(r.URL.Query())
	if err != nil {
		return nil, err
	}
	all, total, err := h.Applications.List(r.Context(), tenantOf(r), offset, limit)
	problems := h.problems(r.Context())
	for i := range all {
		all[i].AddProblems(problems)
	}
	part := httpapi.Slice(all, total, 0, limit)
	part.Offset = offset
	return part, err
}

func (h Handler) get(r *http.Request, id applications.ID) (any, error) {
	view, err := h.Applications.Get(r.Context(), id)
	if err == nil {
		view.Packages, _ = h.Applications.Installed(r.Context(), id) // a removal may have deleted them
	}
	view.AddProblems(h.problems(r.Context()))
	return view, err
}

func (h Handler) remove(r *http.Request, id applications.ID) (any, error) {
	deleteData, err := httpapi.Flag(r.URL.Query(), "delete_data")
	if err != nil {
		return nil, err
	}
	return id, h.Applications.Remove(r.Context(), id, deleteData)
}

func (h Handler) history(r *http.Request, id applications.ID) (any, error) {
	all, err := h.Applications.History(r.Context(), id)
	return page(r, all, err)
}

func (h Handler) attempts(r *http.Request, id applications.ID) (any, error) {
	all, err := h.Applications.Attempts(r.Context(), id)
	return page(r, all, err)
}

func (h Handler) readRelease(r *http.Request) (req appspec.Request, err error) {
	req.By = author(r)
	if req.DryRun, err = httpapi.Flag(r.URL.Query(), "dry_run"); err != nil {
		return req, err
	}
	if err := read(r, &req); err != nil {
		return req, err
	}
	if !packages.NamedByDigest(req.Package) { // the content behind any other URI can change
		return req, yr.E("release", yr.ParamInvalid, "package must be the URI of an upload that is named by its SHA-256; `yr deploy` makes one")
	}
	_, err = h.Packages.FindFor(r.Context(), httpapi.CallerTenant(r.Context()), req.Package)
	return req, err
}

func (h Handler) rollback(r *http.Request, id applications.ID) (any, error) {
	var body appspec.Rollback
	if err := read(r, &body); err != nil {
		return nil, err
	}
	rollback := h.Applications.Rollback
	if body.WithSecrets {
		rollback = h.Applications.RollbackWithSecrets
	}
	out, err := rollback(r.Context(), id, body.To, author(r))
	return h.withWrittenFiles(r.Context(), id.Tenant, out), err
}

func (h Handler) relocate(r *http.Request, id applications.ID) (any, error) {
	var body appspec.Relocation
	if err := read(r, &body); err != nil {
		return nil, err
	}
	return h.Applications.Relocate(r.Context(), id, body)
}

// restore is for administrators, because the cluster's keys open the files of every tenant.
func (h Handler) restore(w http.ResponseWriter, r *http.Request) {
	httpapi.JSONHandler(func(r *http.Request) (any, error) {
		id, err := idOf(r)
		if err != nil {
			return nil, err
		}
		return h.Applications.Restore(r.Context(), id, yr.Node(r.URL.Query().Get("to")), httpapi.Upload(w, r))
	})(w, r)
}

func (h Handler) secrets(r *http.Request, id applications.ID) (any, error) {
	all, err := h.Applications.Secrets(r.Context(), id)
	return page(r, all, err)
}

func (h Handler) changeSecrets(r *http.Request, id applications.ID) (any, error) {
	var changes appspec.SecretChanges
	if err := read(r, &changes); err != nil {
		return nil, err
	}
	if err := h.Applications.ChangeSecrets(r.Context(), id, changes); err != nil {
		return nil, err
	}
	httpapi.SetAuditSubject(r.Context(), strings.Join(append(slices.Sorted(maps.Keys(changes.Set)), changes.Delete...), " "))
	return h.secrets(r, id)
}

func idOf(r *http.Request) (applications.ID, error) {
	id := applications.ID{Tenant: cmp.Or(tenantOf(r), yr.DefaultTenant), Name: r.PathValue("name")}
	return id, id.Check()
}

func tenantOf(r *http.Request) yr.Tenant {
	return cmp.Or(httpapi.NamedTenant(r), yr.Tenant(r.URL.Query().Get("tenant")))
}

func author(r *http.Request) string {
	token := httpapi.Caller(r.Context())
	return cmp.Or(token.Name, token.ID, string(token.Role))
}

// read refuses unknown fields, so that a newer client's options are never silently dropped. The body may be empty.
func read(r *http.Request, into any) error {
	body, err := io.ReadAll(r.Body) // only after the end of the body does the server notice a client that leaves
	if err == nil && len(body) > 0 {
		decoder := json.NewDecoder(bytes.NewReader(body))
		decoder.DisallowUnknownFields()
		err = decoder.Decode(into)
	}
	return yr.Wrap("read the request", yr.ParamInvalid, err)
}

func page[T any](r *http.Request, all []T, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return httpapi.Cut(r.URL.Query(), all)
}
