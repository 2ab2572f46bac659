package frontend

import (
	"context"
	"net/http"
	"strings"
)

// The paths that lead to users' code. They are read by hand: the oldest form has no fixed word, so
// that no pattern can stand for it beside the others.
const (
	functionsPath = "/serverless/v1/functions"
	resultsPath   = functionsPath + "/async-results/"
	shortPath     = "/invocations/"
	appsPath      = "/apps/"
)

// IsCall reports whether a request is for users' code: a handler, or a web application.
func IsCall(r *http.Request) bool {
	_, ok := invoked(r)
	return ok || strings.HasPrefix(r.URL.Path, appsPath)
}

// invoked returns how the path of an invocation names its function: by a URN, or as TENANT/SERVICE/FUNCTION[:VERSION].
func invoked(r *http.Request) (name string, ok bool) {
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

// Anonymous marks a request that has proved nothing. It may call a public function, and gets refusal for all else.
// A nil refusal takes the mark away.
func Anonymous(ctx context.Context, refusal error) context.Context {
	return context.WithValue(ctx, anonymousKey{}, refusal)
}
