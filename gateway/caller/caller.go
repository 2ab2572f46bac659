// Package caller tells a front door who made a request. The gateway has checked the role before the door sees it.
package caller

import (
	"context"

	"yr/pkg/tokens"
	"yr/pkg/yr"
)

type (
	tokenKey   struct{}
	subjectKey struct{}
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

// SeesSecrets reports whether the answer may hold the values of environment variables.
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
