// Package credential lets a new machine of a pool obtain the cluster's token, which its provider must never see.
//
// The provider gets a credential that is valid for one machine, once, and until the machine's start timeout. The machine
// proves that it has the credential's secret without sending it, and gets the token encrypted for a key that it has
// just made. The exchange is therefore safe without TLS, and a credential that is found later is worthless.
package credential

import (
	"bytes"
	"context"
	"crypto/ecdh"
	"crypto/hmac"
	"crypto/hpke"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"regexp"
	"strings"
	"time"

	"yr/pkg/certs"
	"yr/pkg/durable"
	"yr/pkg/yr"
)

// Path is the route that takes a Request.
const Path = "/yr/v1/pools/join"

const (
	textPrefix   = "yrjoin1."
	ticketPrefix = "pools/tickets/" // NODE: empty, or the public key that has used the credential
	// retryWindow is how long a machine may repeat a request whose response was lost.
	retryWindow = time.Minute
	op          = "join a pool"
)

// ErrRefused does not say which check has failed, because anyone may send a request.
var ErrRefused = yr.E(op, yr.Unauthorized, "the credential has expired, was used before, or is for another cluster; "+
	"if machines start slowly, raise start_timeout_seconds of the pool")

// Credential is all that a machine needs to become a node of its pool.
type Credential struct {
	Node    yr.Node  `json:"node"`
	Secret  []byte   `json:"secret"`
	Masters []string `json:"masters"` // host:port
	TLS     bool     `json:"tls,omitempty"`
	// Authority is set if the certificates are made from the token. The machine then needs no files.
	Authority certs.Pin `json:"authority,omitempty"`

	Resources         yr.Resources        `json:"resources"`
	Labels            map[string][]string `json:"labels"`
	DrainTimeout      time.Duration       `json:"drain_timeout"`
	PreemptionCommand string              `json:"preemption_command,omitempty"`
}

// Request asks for the cluster's token.
type Request struct {
	Node      yr.Node `json:"node"`
	PublicKey []byte  `json:"public_key"`
	Proof     []byte  `json:"proof"`
}

// Response has the token, encrypted with HPKE (RFC 9180).
type Response struct {
	Token []byte `json:"token"`
	Proof []byte `json:"proof"`
}

// Sign returns the credential with its secret, as one word that needs no quoting in a shell.
func (c Credential) Sign(token string) string {
	c.Secret = secretOf(token, c.Node)
	text, _ := json.Marshal(c) //nolint:gosec // carrying the secret is its purpose
	return textPrefix + base64.RawURLEncoding.EncodeToString(text)
}

// Parse is the inverse of Sign.
func Parse(text string) (c Credential, _ error) {
	encoded, ok := strings.CutPrefix(strings.TrimSpace(text), textPrefix)
	raw, err := base64.RawURLEncoding.DecodeString(encoded)
	if !ok || err != nil || json.Unmarshal(raw, &c) != nil || len(c.Masters) == 0 {
		return c, yr.E(op, yr.ParamInvalid, "this is not a credential; pass on the whole line that the provider got, which begins with %s", textPrefix)
	}
	return c, nil
}

var textPattern = regexp.MustCompile(regexp.QuoteMeta(textPrefix) + `[\w-]+`)

// Redact removes the credentials from a text.
func Redact(text string) string { return textPattern.ReplaceAllString(text, "(credential)") }

// Allow returns the write that makes a node's credential valid for ttl.
func Allow(node yr.Node, ttl time.Duration) durable.Write {
	return durable.Write{Key: ticketPrefix + string(node), TTL: ttl}
}

// Revoke returns the write that makes it invalid.
func Revoke(node yr.Node) durable.Write {
	return durable.Write{Key: ticketPrefix + string(node), Delete: true}
}

// Redeem obtains the cluster's token. send delivers the request to a master, and may repeat it.
func (c Credential) Redeem(send func(Request) (Response, error)) (string, error) {
	key, err := hpke.DHKEM(ecdh.X25519()).GenerateKey()
	if err != nil {
		return "", err
	}
	public := key.PublicKey().Bytes()
	response, err := send(Request{Node: c.Node, PublicKey: public, Proof: mac(c.Secret, "request", public)})
	if err != nil {
		return "", err
	}
	if !hmac.Equal(response.Proof, mac(c.Secret, "response", response.Token)) {
		return "", yr.E(op, yr.Unauthorized, "the response is not from the cluster that has issued the credential")
	}
	token, err := hpke.Open(key, hpke.HKDFSHA256(), hpke.AES256GCM(), nil, response.Token)
	return string(token), err
}

// Serve responds to a request, and uses the credential up.
func Serve(ctx context.Context, records durable.Store, token string, r Request) (Response, error) {
	secret := secretOf(token, r.Node)
	public, err := hpke.DHKEM(ecdh.X25519()).NewPublicKey(r.PublicKey)
	if err != nil || !hmac.Equal(r.Proof, mac(secret, "request", r.PublicKey)) {
		return Response{}, ErrRefused
	}
	if err := claim(ctx, records, r); err != nil {
		return Response{}, err
	}
	sealed, err := hpke.Seal(public, hpke.HKDFSHA256(), hpke.AES256GCM(), nil, []byte(token))
	return Response{Token: sealed, Proof: mac(secret, "response", sealed)}, err
}

// claim binds a valid credential to the first key that presents it.
func claim(ctx context.Context, records durable.Store, r Request) error {
	for key := ticketPrefix + string(r.Node); ; {
		ticket, found, err := records.Get(ctx, key)
		switch {
		case err != nil:
			return err
		case bytes.Equal(ticket.Value, r.PublicKey):
			return nil
		case !found || len(ticket.Value) > 0:
			return ErrRefused
		}
		result, err := records.Apply(ctx, durable.Txn{
			If: []durable.Condition{{Key: key, Revision: ticket.Revision}},
			Do: []durable.Write{{Key: key, Value: r.PublicKey, TTL: retryWindow}},
		})
		if err != nil || result.OK {
			return err
		}
	}
}

func secretOf(token string, node yr.Node) []byte { return mac([]byte(token), "secret", []byte(node)) }

func mac(key []byte, purpose string, message []byte) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte("yr pool " + purpose + "\x00"))
	h.Write(message)
	return h.Sum(nil)
}
