// Package meta serves the API of openYuanrong's meta service, which manages functions, versions, aliases and reserved instances.
// docs/http-workloads.md lists the routes.
package meta

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"

	"yr/gateway/fanout"
	"yr/gateway/httpapi"
	"yr/pkg/config"
	"yr/pkg/functions"
	"yr/pkg/packages"
	"yr/pkg/yr"
	"yr/workloads/services"
)

// Handler serves the routes.
type Handler struct {
	Node      yr.Node
	Fan       *fanout.Fan
	Registry  *functions.Registry
	Packages  *packages.Store
	HasPython func(ctx context.Context, version string) bool                // on this node, such as 3.12
	CodeStore config.Bucket                                                 // for storageType s3; a Name is the only bucket that functions may use
	Check     func(context.Context, *yr.Function) (warning string, _ error) // loads the code
	Serve     func(*yr.Function)                                            // takes over the instances of Check, once the function is stored

	CheckEdition func(name string) error  // refuses an edition that the cluster cannot run
	CheckOnce    func(*yr.Function) error // likewise for a service that runs once

	// CheckAndCompare is like Check, and also refuses a web application that newly fails at /.
	CheckAndCompare func(context.Context, *yr.Function) (warning string, _ error)
}

// fields is a JSON object.
type fields = map[string]any

// Register adds the routes to mux.
func (h Handler) Register(mux *http.ServeMux) {
	mux.HandleFunc("GET "+writtenPath, func(w http.ResponseWriter, r *http.Request) { httpapi.JSON(w, h.written(r.URL.Query())) })
	for route, handle := range map[string]func(*http.Request) (fields, error){
		"POST ": h.register, "GET ": h.list,
		"GET /{name}": h.get, "PUT /{name}": h.update, "DELETE /{name}": h.remove, "POST /{name}/rollback": h.rollback,
		"POST /{name}/versions": h.publish, "GET /{name}/versions": h.versions,
		"POST /{name}/aliases": h.setAlias, "POST /{name}/aliases/{alias}": h.setAlias, "PUT /{name}/aliases/{alias}": h.setAlias,
		"GET /{name}/aliases": h.aliases, "GET /{name}/aliases/{alias}": h.alias, "DELETE /{name}/aliases/{alias}": h.removeAlias,
		"POST /reserve-instance": h.reserve, "PUT /reserve-instance": h.reserve,
		"GET /reserve-instance": h.reserved, "DELETE /reserve-instance": h.unreserve,
	} {
		for _, prefix := range []string{" /serverless/v1/functions", " /admin/v1/functions"} {
			mux.HandleFunc(strings.Replace(route, " ", prefix, 1), func(w http.ResponseWriter, r *http.Request) {
				if response, err := handle(r); err != nil {
					fail(w, err)
				} else {
					if !httpapi.SeesSecrets(r.Context()) {
						hideEnvironments(response)
					}
					httpapi.JSON(w, response)
				}
			})
		}
	}
}

// hideEnvironments empties the variables of every function in a response.
func hideEnvironments(response any) {
	switch v := response.(type) {
	case fields:
		if _, ok := v["environment"]; ok {
			v["environment"] = fields{}
		}
		for _, inner := range v {
			hideEnvironments(inner)
		}
	case []fields:
		for _, inner := range v {
			hideEnvironments(inner)
		}
	}
}

func success(f fields) fields {
	f["code"], f["message"] = 0, "SUCCESS"
	return f
}

// The error kinds that only this package uses.
const badJSON, badPage functions.Kind = "bad JSON", "bad page"

var codes = map[functions.Kind]yr.Code{
	functions.Exists: 4101, functions.AliasExists: 4102, functions.BadWeights: 4103, functions.Invalid: 4104, functions.InUse: 4105,
	functions.TooManyVersions: 4110, functions.TooManyAliases: 4111, functions.Unchanged: 4114, functions.NoFunction: 4115,
	functions.NoVersion: 4116, functions.NoAlias: 4117, functions.NoLabel: 4120, badPage: 4123, functions.Stale: 4134, badJSON: 121052,
}

const entryNotFound, storageFailed yr.Code = 4001, 122001

func fail(w http.ResponseWriter, err error) {
	status, code := http.StatusInternalServerError, storageFailed
	if kind, ok := errors.AsType[functions.Kind](err); ok {
		status, code = http.StatusBadRequest, codes[kind]
	} else if _, ok := errors.AsType[services.Kind](err); ok {
		status, code = http.StatusBadRequest, entryNotFound
	} else if errors.Is(err, yr.ResourceNotEnough) {
		code = yr.ResourceNotEnough
	}
	httpapi.Write(w, status, httpapi.Error{Code: code, Message: err.Error()})
}

func read(r *http.Request, into any) error {
	text, err := io.ReadAll(r.Body)
	if err == nil {
		err = json.Unmarshal(bytes.TrimPrefix(text, []byte("\ufeff")), into) // as editors on Windows save it
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return functions.Invalid.Errorf("%s cannot be a JSON %s; docs/http-workloads.md lists the fields", cmp.Or(wrong.Field, "the body"), wrong.Value)
	}
	if err != nil {
		return badJSON.Errorf("the body is no JSON of at most 1 MiB: %v", err)
	}
	return nil
}

// resolveURN resolves a function's name or URN, and an optional version, to a URN.
func resolveURN(r *http.Request, name, version string) yr.URN {
	u, err := yr.ParseURN(name)
	if err != nil {
		u = yr.URN{Tenant: httpapi.HeaderTenant(r), Name: name}.Draft()
	}
	u.Version = cmp.Or(version, u.Version)
	if strings.TrimPrefix(u.Version, "$") == "latest" {
		return u.Draft()
	}
	return u
}

func draftOf(r *http.Request) yr.URN { return resolveURN(r, r.PathValue("name"), "").Draft() }
