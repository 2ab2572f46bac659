package gateway

import (
	"cmp"
	"net/http"
	"strings"

	"yr/gateway/frontend"
	"yr/gateway/httpapi"
	"yr/pkg/audit"
	"yr/pkg/yr"
)

// Writes the audit log. The node that receives a change from a client records it before sending the status.

// serveAdmin serves an administrator's request.
//
// hot: once per request.
func (g *Gateway) serveAdmin(w http.ResponseWriter, r *http.Request, who string, next http.Handler) {
	if frontend.IsCall(r) {
		next.ServeHTTP(w, r)
		return
	}
	g.audited(w, r, g.ruleOf(r), who, next.ServeHTTP)
}

// audited serves a request, and records it if its rule says that it changes something.
func (g *Gateway) audited(w http.ResponseWriter, r *http.Request, rule *rule, who string, serve http.HandlerFunc) {
	if !rule.changes || g.options.Audit == nil {
		serve(w, r)
		return
	}
	token := httpapi.Caller(r.Context())
	e := audit.Entry{
		Who: who, Name: token.Name, Role: token.Role, From: strings.TrimPrefix(r.RemoteAddr, "@"), Method: r.Method, Path: r.URL.RequestURI(),
		Tenant: cmp.Or(token.Tenant, yr.Tenant(r.Header.Get(tenantHeader)), yr.Tenant(r.URL.Query().Get("tenant"))),
	}
	auditing := &statusWriter{ResponseWriter: w, before: func(status int) error {
		// unauthenticated callers must not fill the log
		e.Status = status
		if !rule.checksKeys || status != http.StatusUnauthorized && status != http.StatusForbidden {
			g.options.Audit.Add(e)
		}
		return nil
	}}
	ctx := httpapi.WithLateAudit(httpapi.WithAuditSubject(r.Context(), &e.Subject), auditing.before)
	serve(auditing, r.WithContext(ctx))
	auditing.WriteHeader(http.StatusOK)
}

// statusWriter calls before once, just before the status is sent. If before fails, its error replaces the response.
type statusWriter struct {
	http.ResponseWriter
	before        func(status int) error
	begun, failed bool
}

// WriteHeader implements http.ResponseWriter.
func (w *statusWriter) WriteHeader(status int) {
	if w.begun {
		return
	}
	if status >= http.StatusOK {
		w.begun = true
		if err := w.before(status); err != nil {
			w.failed = true
			w.Header().Del("Content-Length")
			httpapi.Fail(w.ResponseWriter, err)
			return
		}
	}
	w.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *statusWriter) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if w.failed {
		return len(p), nil
	}
	return w.ResponseWriter.Write(p)
}

// FlushError implements the flush of http.ResponseController.
func (w *statusWriter) FlushError() error {
	w.WriteHeader(http.StatusOK)
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Unwrap lets http.ResponseController reach the connection.
func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
