package httpapi

// The caller of a request. The gateway has authenticated it and checked its role before any handler runs.

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"yr/pkg/tokens"
	"yr/pkg/yr"
)

type (
	tokenKey      struct{}
	subjectKey    struct{}
	lateStatusKey struct{}
)

// WithCaller marks a request as made with a tenant's token.
func WithCaller(ctx context.Context, t *tokens.Token) context.Context {
	return context.WithValue(ctx, tokenKey{}, t)
}

// Caller returns the token of a request. For an administrator, only the role is set.
func Caller(ctx context.Context) tokens.Token {
	if t, ok := ctx.Value(tokenKey{}).(*tokens.Token); ok {
		return *t
	}
	return tokens.Token{Role: tokens.Admin}
}

// CallerTenant returns the tenant that a request is confined to, or "" for an administrator.
func CallerTenant(ctx context.Context) yr.Tenant { return Caller(ctx).Tenant }

// NamedTenant returns the tenant in which the names of a request are meant: that of its token, or of its program. It may be empty.
func NamedTenant(r *http.Request) yr.Tenant { return yr.Tenant(r.Header.Get("X-Tenant-Id")) }

// SeesSecrets reports whether the response may hold the values of environment variables.
func SeesSecrets(ctx context.Context) bool {
	role := Caller(ctx).Role
	return role == tokens.Admin || role == tokens.Developer
}

// WithAuditSubject returns a context in which SetAuditSubject writes to subject.
func WithAuditSubject(ctx context.Context, subject *string) context.Context {
	return context.WithValue(ctx, subjectKey{}, subject)
}

// SetAuditSubject records what a request changes, for routes whose path does not name it. Call it before responding.
func SetAuditSubject(ctx context.Context, subject string) {
	if into, ok := ctx.Value(subjectKey{}).(*string); ok {
		*into = subject
	}
}

// WithLateAudit returns a context in which AuditLateFailure calls record.
func WithLateAudit(ctx context.Context, record func(status int) error) context.Context {
	return context.WithValue(ctx, lateStatusKey{}, record)
}

// AuditLateFailure adds a second entry to the audit log, for a request that fails after it has sent the status 200.
func AuditLateFailure(ctx context.Context, err error) {
	if record, ok := ctx.Value(lateStatusKey{}).(func(int) error); ok {
		_ = record(Status(yr.CodeOf(err)))
	}
}

// ErrForbidden is wrapped by errors for a caller who is authenticated but lacks permission. They have the code yr.Unauthorized
// and the status 403.
var ErrForbidden = errors.New("forbidden")

type forbidden struct{ error }

func (f forbidden) Unwrap() []error { return []error{f.error, ErrForbidden} }

// Forbidden returns an error that wraps ErrForbidden.
func Forbidden(format string, args ...any) error {
	return forbidden{yr.E("authorize", yr.Unauthorized, format, args...)}
}

// AsForbidden gives a refusal of package access the status 403. It returns other errors as they are.
func AsForbidden(err error) error {
	if yr.CodeOf(err) == yr.Unauthorized {
		return forbidden{err}
	}
	return err
}

// WrongTenant returns the error for a token that names another tenant's resource. The message does not reveal that tenant.
func WrongTenant(own yr.Tenant, kind, name string) error {
	return Forbidden("the token is for tenant %s, and %s %.140q is not its own; use a token of the right tenant", own, kind, name)
}

// HeaderTenant returns the tenant in X-Tenant-Id, or the default tenant. The gateway sets that header for a tenant's token.
func HeaderTenant(r *http.Request) yr.Tenant {
	return cmp.Or(yr.Tenant(r.Header.Get("X-Tenant-Id")), yr.DefaultTenant)
}
