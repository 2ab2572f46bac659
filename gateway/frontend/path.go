package frontend

import (
	"context"
	"net/http"
	"strings"
)

// Parses the paths of calls to user code. The oldest form has no fixed segment, so a mux pattern for it would conflict with the
// other routes.
const (
	functionsPath = "/serverless/v1/functions"
	shortPath     = "/invocations/"
	appsPath      = "/apps/"
)

// ResultsPath is followed by the ID of an asynchronous call.
const ResultsPath = functionsPath + "/async-results/"

// IsCall reports whether a request is for user code: a handler, or a web application.
func IsCall(r *http.Request) bool {
	_, ok := invokedName(r)
	return ok || strings.HasPrefix(r.URL.Path, appsPath)
}

// invokedName returns the function name in an invocation's path: a URN, or TENANT/SERVICE/FUNCTION[:VERSION].
func invokedName(r *http.Request) (name string, ok bool) {
	path := r.URL.Path
	if rest, ok := strings.CutPrefix(path, functionsPath+"/"); ok {
		urn, last, _ := strings.Cut(rest, "/")
		return urn, last == "invocations"
	}
	if rest, ok := strings.CutPrefix(path, shortPath); ok {
		rest = strings.TrimSuffix(rest, "/")
		return rest, strings.Count(rest, "/") == 2
	}
	rest, ok := strings.CutSuffix(strings.TrimPrefix(path, "/"), "/")
	switch first, _, _ := strings.Cut(rest, "/"); first {
	case "yr", "actors", "api", "app", "apps", "admin", "serverless", "frontend", "global-scheduler":
		return "", false
	}
	return rest, ok && r.Method == http.MethodPost && strings.Count(rest, "/") == 2
}

type anonymousKey struct{}

// Anonymous marks a request as unauthenticated. It may call public functions, and otherwise fails with denial. A nil denial
// removes the mark.
func Anonymous(ctx context.Context, denial error) context.Context {
	return context.WithValue(ctx, anonymousKey{}, denial)
}
