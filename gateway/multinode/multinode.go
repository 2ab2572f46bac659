// Package multinode serves the Python package multinode: its control plane, and as much of a Docker engine as its deployments
// need. It checks keys itself, because the client recognizes errors by their text.
//
// `yr multinode login` writes ~/.multinode/config.json. `multinode login` does too, given the URL that `yr status`
// shows and the cluster's token as the API key. `yr multinode --` sets DOCKER_HOST=tcp://HOST:8888/multinode/docker.
// An upload leaves out .git, .venv and __pycache__.
//
// An execution reserves at least 0.3 cores and 128 MiB, and a container runs one execution at a time. `yr tasks retry`
// starts a new invocation, because the client detects a failure by counting executions. The client's list() returns
// invocation_ids and next_offset.
package multinode

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"yr/gateway/httpapi"
	tasksapi "yr/gateway/tasks"
	"yr/pkg/tokens"
	"yr/workloads/tasks/controller"
)

const (
	maxBody = 4 << 20 // the longest text, with every character escaped
	runner  = "stock"
)

// Options of a Handler.
type Options struct {
	Forwarder *tasksapi.Forwarder
	Token     string            // of the cluster: the API key
	Ring      tokens.RingSource // nil: Token is never replaced
	Insecure  bool              // any key will do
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
	h := &Handler{o, http.NewServeMux()}
	for pattern, methods := range map[string]map[string]route{
		"/container_repository_credentials": {"GET": {h.credentials, false}},

		"/projects":            {"GET": {listProjects, false}},
		project:                {"GET": {getProject, false}, "PUT": {createProject, false}, "DELETE": {deleteProject, false}},
		project + "/versions":  {"GET": {listVersions, false}, "POST": {h.createVersion, false}},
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
		h.mux.HandleFunc(httpapi.MultinodePath+pattern, func(w http.ResponseWriter, r *http.Request) {
			if err := h.serve(w, r, methods); err != nil {
				fail(w, err)
			}
		})
	}
	h.mux.HandleFunc(httpapi.MultinodePath, func(w http.ResponseWriter, _ *http.Request) { httpapi.JSON(w, fields{"status": "healthy"}) })
	h.mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fail(w, errNoRoute) })
	h.registerEngine()
	return h
}

// Matches reports whether a request is under Path.
func Matches(r *http.Request) bool {
	return r.URL.Path == httpapi.MultinodePath || strings.HasPrefix(r.URL.Path, httpapi.MultinodePath+"/")
}

// Deploys reports whether a request is about a project or its versions, and not about an invocation.
func Deploys(r *http.Request) bool {
	rest, ok := strings.CutPrefix(path.Clean(r.URL.EscapedPath()), httpapi.MultinodePath+"/projects/")
	return ok && (!strings.Contains(rest, "/") || strings.Count(rest, "/") == 1 && strings.HasSuffix(rest, "/versions"))
}

// ServeHTTP implements http.Handler. It ignores doubled and trailing slashes.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r.URL.RawPath = path.Clean(r.URL.EscapedPath())
	r.URL.Path, _ = url.PathUnescape(r.URL.RawPath) // it was escaped just now
	h.mux.ServeHTTP(w, r)
}

func (h *Handler) serve(w http.ResponseWriter, r *http.Request, methods map[string]route) error {
	to, ok := methods[r.Method]
	if !ok {
		w.Header().Set("Allow", strings.Join(slices.Sorted(maps.Keys(methods)), ", "))
		return errMethod
	}
	worker, err := h.admit(r, to)
	if err != nil {
		return err
	}
	route := tasksapi.Route{
		Key: func(r tasksapi.Request) tasksapi.ShardKey { return tasksapi.ShardKey{Project: r.PathValue("project")} },
		Serve: func(w http.ResponseWriter, r tasksapi.Request) error {
			if worker != "" {
				if known, err := r.Controller.HasWorker(r.Context(), worker, runner); !known {
					return cmp.Or(err, error(errKey))
				}
			}
			v, err := to.serve(&call{Request: r})
			if err == nil {
				httpapi.JSON(w, v)
			}
			return err
		},
	}
	if r.URL.Path == httpapi.MultinodePath+"/projects" {
		route.Merge = mergeProjects
	}
	return h.Forwarder.Serve(w, r, maxBody, route)
}

func (h *Handler) ring() tokens.Ring { return h.Ring.Or(h.Token)() }

// admit checks the API key. If the key may be a worker's, it is returned for the project's owner to verify.
func (h *Handler) admit(r *http.Request, to route) (worker string, err error) {
	scheme, key, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	switch {
	case scheme == "":
		return "", errNoHeader
	case !strings.EqualFold(scheme, "Bearer") || key == "":
		return "", errScheme
	case h.Insecure || h.ring().Accepts(key):
		return "", nil
	case !to.workers || !strings.HasPrefix(key, controller.KeyPrefix):
		return "", errKey
	case h.Forwarder.Controller(controller.Unsharded) != nil || h.Forwarder.IsSharded():
		return key, nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), controller.RequestTimeout)
	defer cancel()
	wanted, err := h.Forwarder.Enabled(ctx) // an unauthenticated request must not make a master start serving tasks
	if err == nil && !wanted {
		err = errKey
	}
	return key, err
}
