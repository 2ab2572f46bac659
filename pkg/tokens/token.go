// Package tokens issues and checks the tokens of tenants.
//
// A token is a JWT that is signed with a key derived from the cluster's token. It is valid only
// while its record exists, so revoking it means deleting the record. The records hold no secret.
package tokens

import (
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base64"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/golang-jwt/jwt/v5"

	"yr/pkg/certs"
	"yr/pkg/yr"
)

// Role says what a token may do within its tenant.
type Role string

// The roles. Only the cluster's token and the local user have Admin.
const (
	Viewer    Role = "viewer"    // reads
	User      Role = "user"      // calls
	Developer Role = "developer" // reads, calls, deploys and runs code
	Admin     Role = "admin"
)

// Limits.
const (
	DefaultTTL = 24 * time.Hour
	MaxTTL     = 7 * 24 * time.Hour // of a token that expires
	MaxName    = 128                // characters
	MaxTokens  = 10_000             // that are valid at a time
)

// Token describes a token without revealing it.
type Token struct {
	ID      string    `json:"id"`
	Name    string    `json:"name,omitempty"`
	Tenant  yr.Tenant `json:"tenant"`
	Role    Role      `json:"role"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires,omitzero"` // zero: never
}

// Request asks for a token.
type Request struct {
	Tenant yr.Tenant `json:"tenant"`
	Role   Role      `json:"role"`
	Name   string    `json:"name,omitempty"`
	TTL    *int64    `json:"ttl,omitempty"` // seconds; 0: it never expires; nil: DefaultTTL
}

// Issued is a new token together with its secret text.
type Issued struct {
	Token
	Text string `json:"token"`
}

// Grant is a valid token as a node holds it. Its fields never change.
type Grant struct {
	Issued
	ProofKey []byte // see ProofKey
	// Life ends when the token stops being valid on this node. Its cause is an error for the holder.
	Life context.Context //nolint:containedctx // the token's lifetime, not a request's

	end context.CancelCauseFunc
}

// valid also checks the clock, because the context's timer may fire late.
func (g *Grant) valid() bool {
	return g.Life.Err() == nil && (g.Expires.IsZero() || time.Now().Before(g.Expires))
}

// token checks a request, and describes the token that it asks for.
func (r Request) token(id string, now time.Time) (Token, error) {
	const op = "create a token"
	t := Token{ID: id, Name: r.Name, Tenant: r.Tenant, Role: r.Role, Created: now.UTC().Truncate(time.Second)}
	switch {
	case !r.Tenant.IsValid():
		return t, yr.E(op, yr.ParamInvalid, "%.140q is not a tenant's name; use up to 128 letters, digits and _.@-, starting with a letter or digit", r.Tenant)
	case r.Role != Viewer && r.Role != User && r.Role != Developer:
		return t, yr.E(op, yr.ParamInvalid, "%.40q is not a role; use viewer, user or developer", r.Role)
	case !utf8.ValidString(r.Name) || utf8.RuneCountInString(r.Name) > MaxName:
		return t, yr.E(op, yr.ParamInvalid, "the name must be text of at most %d characters", MaxName)
	case r.TTL == nil:
		t.Expires = t.Created.Add(DefaultTTL)
	case *r.TTL < 0 || *r.TTL > int64(MaxTTL/time.Second):
		return t, yr.E(op, yr.ParamInvalid, "the lifetime is %d s; use at most %.0f s (7 days), or 0 for a token that never expires", *r.TTL, MaxTTL.Seconds())
	case *r.TTL > 0: // JWTs count whole seconds, and the token must not live shorter than was asked
		t.Expires = now.UTC().Add(time.Duration(*r.TTL+1)*time.Second - 1).Truncate(time.Second)
	}
	return t, nil
}

// claims are the JWT claims that openYuanrong's clients read.
type claims struct {
	jwt.RegisteredClaims
	Tenant yr.Tenant `json:"tenant_id"`
	Roles  []Role    `json:"roles"`

	Authority certs.Pin `json:"ca,omitempty"` // of the nodes' certificates
}

const keyID = "yr"

// prefix is the JWT header of every token that yr issues.
var prefix = base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"HS256","kid":"`+keyID+`","typ":"JWT"}`)) + "."

// Is reports whether text has the form of a tenant's token. The JWTs that applications give their own users do not.
func Is(text string) bool { return strings.HasPrefix(text, prefix) }

// TenantOf reads the tenant that a token claims, without checking the token. It is empty for any other text.
func TenantOf(text string) yr.Tenant {
	var c claims
	if _, _, err := jwt.NewParser().ParseUnverified(text, &c); err != nil || !Is(text) {
		return ""
	}
	return c.Tenant
}

// sign gives the same text each time, so every node can rebuild a token from its record.
func (t Token) sign(key []byte, authority certs.Pin) string {
	c := claims{jwt.RegisteredClaims{ID: t.ID, Subject: string(t.Tenant), IssuedAt: jwt.NewNumericDate(t.Created)}, t.Tenant, []Role{t.Role}, authority}
	if !t.Expires.IsZero() {
		c.ExpiresAt = jwt.NewNumericDate(t.Expires)
	}
	unsigned := jwt.NewWithClaims(jwt.SigningMethodHS256, c)
	unsigned.Header["kid"] = keyID
	text, _ := unsigned.SignedString(key) // it fails only for a key of another type
	return text
}

// ProofKey is the key with which a remote driver proves that it knows a token, the cluster's or a tenant's.
func ProofKey(token string) []byte { return derive(token, "yr driver proof 1") }

func derive(secret, purpose string) []byte {
	key, _ := hkdf.Key(sha256.New, []byte(secret), nil, purpose, sha256.Size) // it fails only for a longer key
	return key
}

func expired(id string, at time.Time) error {
	return yr.E("authorize", yr.Unauthorized, "token %s expired at %s; get a new one with `yr token create`", id, at.UTC().Format(time.RFC3339))
}

func revoked(id string) error {
	return yr.E("authorize", yr.Unauthorized, "token %s was revoked; get a new one with `yr token create`", id)
}
