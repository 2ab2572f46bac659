package certs

// The authority of `yr start --tls`. Its key is derived from the cluster's token, so every node issues its own
// certificate, and masters that start together agree without a message. An authority that only masters hold would
// protect nothing more, because the token already runs any command on them.

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"math/big"
	"strconv"
	"strings"
	"time"

	"yr/pkg/yr"
)

const (
	// TokenPrefix begins a cluster's token that turns TLS on wherever it is used.
	TokenPrefix = "yrtls1."
	// MinToken is the least number of characters after the prefix. Anyone who has seen a certificate can test guesses.
	MinToken = 32
)

// RequiresTLS reports whether a cluster's token has TokenPrefix.
func RequiresTLS(token string) bool { return strings.HasPrefix(token, TokenPrefix) }

// CheckToken fails if a token is too short to derive an authority from it.
func CheckToken(token string) error {
	if length := len(strings.TrimPrefix(token, TokenPrefix)); length < MinToken {
		return yr.E("TLS", yr.ParamInvalid, "the token has %d characters, and needs %d random ones to protect "+
			"the certificates; make one with: echo %s$(openssl rand -hex 16)", length, MinToken, TokenPrefix)
	}
	return nil
}

// ForNode issues a node's certificate. The authority follows it in the chain, for clients that have only its Pin.
// Unlike FromToken it uses P-256, because browsers do not accept Ed25519.
func ForNode(token, name string, hosts []string) (*Identity, error) {
	if err := CheckToken(token); err != nil {
		return nil, err
	}
	template, key := pinnedTemplate(token), authorityKey(token)
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key) // nil: the same bytes on every node
	if err != nil {
		return nil, err
	}
	ca := &Authority{key: key}
	if ca.cert, err = x509.ParseCertificate(der); err != nil {
		return nil, err
	}
	own, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	pair, err := ca.issue(Request{Name: name, Hosts: hosts}, own, tokenBegins, tokenEnds)
	pair.Cert = append(pair.Cert, ca.PEM()...)
	return &Identity{CA: ca.PEM(), Pair: pair}, err
}

func pinnedTemplate(token string) *x509.Certificate {
	pin := PinOf(token)
	template := authorityTemplate("yr cluster "+string(pin[:8]), tokenBegins, tokenEnds)
	template.SerialNumber, template.SubjectKeyId = big.NewInt(1), []byte(pin[:20])
	return template
}

func authorityKey(token string) *ecdsa.PrivateKey {
	for attempt := 0; ; attempt++ { // one value in 2^32 is too large for the curve
		raw, _ := hkdf.Key(sha256.New, []byte(token), nil, "yr cluster authority "+strconv.Itoa(attempt), 32)
		if key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), raw); err == nil {
			return key
		}
	}
}

// A Pin identifies an authority: the SHA-256 of its public key, in hexadecimal. It is not secret.
type Pin string

// PinOf returns the Pin of the authority that ForNode derives from a token.
func PinOf(token string) Pin {
	public, _ := x509.MarshalPKIXPublicKey(authorityKey(token).Public()) // it fails only for unknown types of keys
	return pinOfKey(public)
}

func pinOfKey(public []byte) Pin {
	sum := sha256.Sum256(public)
	return Pin(hex.EncodeToString(sum[:]))
}

// Verify accepts a server whose certificate the authority has issued, for any host name.
func (p Pin) Verify(s tls.ConnectionState) error {
	roots := x509.NewCertPool()
	for _, c := range s.PeerCertificates {
		if pinOfKey(c.RawSubjectPublicKeyInfo) == p {
			roots.AddCert(c)
		}
	}
	if chain(s.PeerCertificates, roots, x509.ExtKeyUsageServerAuth, time.Time{}) != nil {
		return &tls.CertificateVerificationError{
			UnverifiedCertificates: s.PeerCertificates, Err: errors.New("the certificate is not from the token's cluster"),
		}
	}
	return nil
}

// Client returns a configuration that trusts only this authority.
func (p Pin) Client() *tls.Config {
	//nolint:gosec // Verify checks the certificate
	return &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: true, VerifyConnection: p.Verify}
}

// AddTo makes a client's configuration trust this authority, as well as what it already trusts for host.
func (p Pin) AddTo(client *tls.Config, host string) {
	client.InsecureSkipVerify = true //nolint:gosec // VerifyConnection checks the certificate
	client.VerifyConnection = func(s tls.ConnectionState) error {
		if p.Verify(s) == nil {
			return nil
		}
		err := chain(s.PeerCertificates, client.RootCAs, x509.ExtKeyUsageServerAuth, time.Time{})
		if err == nil {
			err = s.PeerCertificates[0].VerifyHostname(host)
		}
		if err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: err}
		}
		return nil
	}
}
