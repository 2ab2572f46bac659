// Package multinode is the front door of the Python package multinode: its control plane, and as much
// of a Docker engine as its deployments need. It checks keys itself, since the client knows refusals by their text.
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
	// Path begins all routes. They bound their bodies themselves.
	Path = "/multinode"
	// EnginePath follows it in those of the engine.
	EnginePath = "/docker"

	maxBody = 4 << 20 // the longest text, with every character escaped
	runner  = "stock"
)

// Options of a Door.
type Options struct {
	Way      *way.Way
	Token    string // of the cluster: the API key
	Insecure bool   // any key will do
}

// Door serves everything under Path.
type Door struct {
	Options
	mux *http.ServeMux
}

type fields = map[string]any

type route struct {
	serve   func(*call) (any, error)
	workers bool // their keys are good for it
}

// New makes one.
func New(o Options) *Door {
	const (
		project     = "/projects/{project}"
		version     = project + "/versions/{version}"
		invocations = version + "/functions/{function}/invocations"
		invocation  = invocations + "/{invocation}"
		execution   = invocation + "/executions/{execution}"
	)
	d := &Door{o, http.NewServeMux()}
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

// Has reports whether a request is for this door.
func Has(r *http.Request) bool { return r.URL.Path == Path || strings.HasPrefix(r.URL.Path, Path+"/") }

// Deploys reports whether a request is about a project or its versions, and not about an invocation.
func Deploys(r *http.Request) bool {
	rest, ok := strings.CutPrefix(path.Clean(r.URL.EscapedPath()), Path+"/projects/")
	return ok && (!strings.Contains(rest, "/") || strings.Count(rest, "/") == 1 && strings.HasSuffix(rest, "/versions"))
}

// ServeHTTP implements http.Handler. Doubled and trailing slashes count for nothing.
func (d *Door) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r.URL.RawPath = path.Clean(r.URL.EscapedPath())
	r.URL.Path, _ = url.PathUnescape(r.URL.RawPath) // it was escaped just now
	d.mux.ServeHTTP(w, r)
}

func (d *Door) serve(w http.ResponseWriter, r *http.Request, methods map[string]route) error {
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
		About: func(r way.Request) way.Subject { return way.Subject{Project: r.PathValue("project")} },
		Here: func(w http.ResponseWriter, r way.Request) error {
			if worker != "" {
				if known, err := r.Home.HasWorker(r.Context(), worker); !known {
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
	return d.Way.Serve(w, r, maxBody, route)
}

// admit returns the key if it may be a worker's, which only the home can tell.
func (d *Door) admit(r *http.Request, to route) (worker string, err error) {
	scheme, key, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	switch {
	case scheme == "":
		return "", errNoHeader
	case !strings.EqualFold(scheme, "Bearer") || key == "":
		return "", errScheme
	case d.Insecure || hmac.Equal(d.sign(key), d.sign(d.Token)): // of one length, so that comparing takes one time
		return "", nil
	case !to.workers || !strings.HasPrefix(key, controller.KeyPrefix):
		return "", errKey
	case d.Way.Controller(controller.Unsharded) != nil || d.Way.IsSharded():
		return key, nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), controller.RequestTimeout)
	defer cancel()
	wanted, err := d.Way.Enabled(ctx) // a stranger does not make a master take the seat
	if err == nil && !wanted {
		err = errKey
	}
	return key, err
}
