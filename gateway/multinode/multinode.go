// Package multinode serves the Python package multinode: its control plane, and as much of a Docker engine as its deployments
// need. It checks keys itself, because the client recognizes errors by their text.
package multinode

import (
	"cmp"
	"context"
	"crypto/hmac"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"yr/gateway/answer"
	"yr/gateway/tasks/way"
	"yr/workloads/tasks/controller"
)

const (
	// Path is the prefix of all routes. They limit the size of their own bodies.
	Path = "/multinode"
	// EnginePath follows Path in the routes of the Docker engine.
	EnginePath = "/docker"

	maxBody = 4 << 20 // the longest text, with every character escaped
	runner  = "stock"
)

// Options of a Door.
type Options struct {
	Forwarder *way.Forwarder
	Token     string // of the cluster: the API key
	Insecure  bool   // any key will do
}

// Handler serves everything under Path.
type Handler struct {
	Options
	mux *http.ServeMux
}

type fields = map[string]any

type route struct {
	serve   func(*call) (any, error)
	workers bool // a worker's key is accepted
}

// New returns a Handler.
func New(o Options) *Handler {
	const (
		project     = "/projects/{project}"
		version     = project + "/versions/{version}"
		invocations = version + "/functions/{function}/invocations"
		invocation  = invocations + "/{invocation}"
		execution   = invocation + "/executions/{execution}"
	)
	d := &Handler{o, http.NewServeMux()}
	for pattern, methods := range map[string]map[string]route{
		"/container_repository_credentials": {"GET": {d.credentials, false}},

		"/projects":            {"GET": {listProjects, false}},
		project:                {"GET": {getProject, false}, "PUT": {createProject, false}, "DELETE": {deleteProject, false}},
		project + "/versions":  {"GET": {listVersions, false}, "POST": {d.createVersion, false}},
		version:                {"GET": {getVersion, true}},
		invocations:            {"GET": {listInvocations, true}, "POST": {createInvocation, true}},
		invocation:             {"GET": {getInvocation, true}},
		invocation + "/cancel": {"PUT": {cancelInvocation, true}},
		execution:              {"GET": {getExecution, true}},
		execution + "/start":   {"PUT": {startExecution, true}},
		execution + "/update":  {"PUT": {updateExecution, true}},
		execution + "/finish":  {"PUT": {finishExecution, true}},
		execution + "/logs":    {"GET": {getLogs, false}},
	} {
		d.mux.HandleFunc(Path+pattern, func(w http.ResponseWriter, r *http.Request) {
			if err := d.serve(w, r, methods); err != nil {
				fail(w, err)
			}
		})
	}
	d.mux.HandleFunc(Path, func(w http.ResponseWriter, _ *http.Request) { answer.JSON(w, fields{"status": "healthy"}) })
	d.mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fail(w, errNoRoute) })
	d.registerEngine()
	return d
}

// Matches reports whether a request is under Path.
func Matches(r *http.Request) bool {
	return r.URL.Path == Path || strings.HasPrefix(r.URL.Path, Path+"/")
}

// Deploys reports whether a request is about a project or its versions, and not about an invocation.
func Deploys(r *http.Request) bool {
	rest, ok := strings.CutPrefix(path.Clean(r.URL.EscapedPath()), Path+"/projects/")
	return ok && (!strings.Contains(rest, "/") || strings.Count(rest, "/") == 1 && strings.HasSuffix(rest, "/versions"))
}

// ServeHTTP implements http.Handler. It ignores doubled and trailing slashes.
func (d *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r.URL.RawPath = path.Clean(r.URL.EscapedPath())
	r.URL.Path, _ = url.PathUnescape(r.URL.RawPath) // it was escaped just now
	d.mux.ServeHTTP(w, r)
}

func (d *Handler) serve(w http.ResponseWriter, r *http.Request, methods map[string]route) error {
	to, ok := methods[r.Method]
	if !ok {
		w.Header().Set("Allow", strings.Join(slices.Sorted(maps.Keys(methods)), ", "))
		return errMethod
	}
	worker, err := d.admit(r, to)
	if err != nil {
		return err
	}
	route := way.Route{
		Key: func(r way.Request) way.ShardKey { return way.ShardKey{Project: r.PathValue("project")} },
		Serve: func(w http.ResponseWriter, r way.Request) error {
			if worker != "" {
				if known, err := r.Controller.HasWorker(r.Context(), worker); !known {
					return cmp.Or(err, error(errKey))
				}
			}
			v, err := to.serve(&call{Request: r})
			if err == nil {
				answer.JSON(w, v)
			}
			return err
		},
	}
	if r.URL.Path == Path+"/projects" {
		route.Merge = mergeProjects
	}
	return d.Forwarder.Serve(w, r, maxBody, route)
}

// admit checks the API key. If the key may be a worker's, it is returned for the project's owner to verify.
func (d *Handler) admit(r *http.Request, to route) (worker string, err error) {
	scheme, key, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	switch {
	case scheme == "":
		return "", errNoHeader
	case !strings.EqualFold(scheme, "Bearer") || key == "":
		return "", errScheme
	case d.Insecure || hmac.Equal(d.sign(key), d.sign(d.Token)): // signatures have equal lengths, so the comparison takes constant time
		return "", nil
	case !to.workers || !strings.HasPrefix(key, controller.KeyPrefix):
		return "", errKey
	case d.Forwarder.Controller(controller.Unsharded) != nil || d.Forwarder.IsSharded():
		return key, nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), controller.RequestTimeout)
	defer cancel()
	wanted, err := d.Forwarder.Enabled(ctx) // an unauthenticated request must not make a master start serving tasks
	if err == nil && !wanted {
		err = errKey
	}
	return key, err
}
