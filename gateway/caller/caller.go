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

// With marks a request as made with a tenant's token.
func With(ctx context.Context, t *tokens.Token) context.Context {
	return context.WithValue(ctx, tokenKey{}, t)
}

// Of returns the token of a request. An administrator's has only the role.
func Of(ctx context.Context) tokens.Token {
	if t, ok := ctx.Value(tokenKey{}).(*tokens.Token); ok {
		return *t
	}
	return tokens.Token{Role: tokens.Admin}
}

// Tenant is the only tenant that a request may reach; empty for an administrator, who reaches all.
func Tenant(ctx context.Context) yr.Tenant { return Of(ctx).Tenant }

// SeesSecrets reports whether the answer may hold the values of environment variables.
func SeesSecrets(ctx context.Context) bool {
	role := Of(ctx).Role
	return role == tokens.Admin || role == tokens.Developer
}

// Audited gives a request a place where Note leaves its subject.
func Audited(ctx context.Context, subject *string) context.Context {
	return context.WithValue(ctx, subjectKey{}, subject)
}

// Note tells the audit log what a request changes, where its path does not say it. Call it before answering.
func Note(ctx context.Context, subject string) {
	if into, ok := ctx.Value(subjectKey{}).(*string); ok {
		*into = subject
	}
}
