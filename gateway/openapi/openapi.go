// Package openapi describes routes in OpenAPI 3.0, with schemas made from the Go types that the handlers encode.
package openapi

import (
	"regexp"
	"strings"

	"yr/gateway/httpapi"
)

// Media stands for a body that is not JSON, by its content type.
type Media string

// Any stands for a JSON value of any shape.
var Any = new(any)

// Route is one method at one path.
type Route struct {
	Method, Path string
	Summary      string
	Query        []string
	// A value of the Go type, or a Media. nil: there is no body; for Failure, it is a response.Error.
	Body, Result, Failure any

	Roles   []string
	Open    bool   // it needs no token
	Scope   string // how it is confined to a tenant
	Audited bool
}

type fields = map[string]any

// parameters describes the query parameters that mean the same on every route. Others are strings, explained by the route's
// summary or documentation.
var parameters = map[string]struct{ kind, text string }{
	"limit":  {"integer", "The most entries of a page."},
	"offset": {"integer", "The number of entries to skip."},
	"local":  {"boolean", "Ask only this node. It has no effect with a tenant's token."},
	"ended":  {"boolean", "Include the instances that have ended recently."},
	"all":    {"boolean", "Include stateless workers; of dead letters, take all that match."},
	"follow": {"boolean", "Go on until the log ends."},
	"tail":   {"integer", "Only the last lines of each file."},
	"stream": {"string", "out or err; by default both."},
	"tenant": {"string", "Only this tenant's. With a tenant's token it is that tenant."},
	"job":    {"string", "Only this job's."},
	"state":  {"string", "Only those in this state."},
	"node":   {"string", "Only those on this node."},
	"check":  {"boolean", "Load the code before accepting it."},
	"level":  {"string", "DEBUG, INFO, WARN or ERROR."},

	"timeout": {"string", "A duration such as 10m."},
	"grace":   {"string", "A duration such as 30s."},
}

var wildcard = regexp.MustCompile(`\{(\w+)(?:\.\.\.)?\}`)

// Document returns the description, ready to be encoded as JSON.
func Document(version string, routes []Route) any {
	s := &schemas{named: fields{}}
	paths := map[string]fields{}
	for _, r := range routes {
		path := wildcard.ReplaceAllString(r.Path, "{$1}")
		if paths[path] == nil {
			paths[path] = fields{}
		}
		paths[path][strings.ToLower(r.Method)] = s.operation(r)
	}
	return fields{
		"openapi": "3.0.3",
		"info": fields{"title": "yr", "version": version, "description": "The HTTP API of a yr node. x-yr-roles lists the roles that may use a route, " +
			"x-yr-scope how it is confined to a tenant, and x-yr-audited whether it enters the audit log. Answers may gain fields."},
		"paths":    paths,
		"security": []fields{{"bearer": []string{}}, {"header": []string{}}},
		"components": fields{"schemas": s.named, "securitySchemes": fields{
			"bearer": fields{"type": "http", "scheme": "bearer"},
			"header": fields{"type": "apiKey", "in": "header", "name": "X-Auth"},
		}},
	}
}

func (s *schemas) operation(r Route) fields {
	list := []fields{}
	for _, name := range wildcard.FindAllStringSubmatch(r.Path, -1) {
		list = append(list, fields{"name": name[1], "in": "path", "required": true, "schema": fields{"type": "string"}})
	}
	if r.Scope == "filtered" && strings.HasPrefix(r.Path, "/yr/v1/") && r.Path != "/yr/v1/whoami" && !strings.HasPrefix(r.Path, "/yr/v1/actors") {
		r.Query = append([]string{"tenant"}, r.Query...)
	}
	for _, name := range r.Query {
		p := fields{"name": name, "in": "query", "schema": fields{"type": "string"}}
		if known, ok := parameters[name]; ok {
			p["schema"], p["description"] = fields{"type": known.kind}, known.text
		}
		list = append(list, p)
	}
	if r.Failure == nil {
		r.Failure = httpapi.Error{}
	}
	op := fields{
		"operationId": operationID(r), "summary": r.Summary, "parameters": list, "x-yr-roles": r.Roles, "x-yr-audited": r.Audited,
		"responses": fields{"200": s.response("Success.", r.Result), "default": s.response("An error.", r.Failure)},
	}
	if r.Body != nil {
		op["requestBody"] = fields{"content": s.content(r.Body, true)}
	}
	if r.Open {
		op["security"] = []fields{}
	}
	if r.Scope != "" {
		op["x-yr-scope"] = r.Scope
	}
	return op
}

var notInNames = regexp.MustCompile(`[^A-Za-z0-9]+`)

func operationID(r Route) string {
	path := r.Path
	if strings.HasSuffix(path, "/") { // it may differ from another route by nothing else
		path += "index"
	}
	return strings.ToLower(r.Method) + strings.TrimSuffix(notInNames.ReplaceAllString(path, "_"), "_")
}

func (s *schemas) response(description string, body any) fields {
	if body == nil {
		return fields{"description": description}
	}
	return fields{"description": description, "content": s.content(body, false)}
}
