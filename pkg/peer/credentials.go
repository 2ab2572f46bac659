package peer

// Besides the cluster's token, each end of a handshake proves a key of its own. pkg/keyring decides about both.

import (
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"net"
	"syscall"
	"time"

	"yr/pkg/yr"
)

const (
	// protocolRenew is answered without TLS and without a proof, because the asking node has neither the present
	// token nor its authority. Credentials protects the answer.
	protocolRenew = "renew"
	renewTimeout  = 2 * time.Second
	maxRenewal    = 8 << 20
)

// Key is the public X25519 key of a node, in hexadecimal. It is empty for a node of release 0.4.0.
type Key string

// KeyOf returns the public half of a key, which may be nil.
func KeyOf(private *ecdh.PrivateKey) Key {
	if private == nil {
		return ""
	}
	return Key(hex.EncodeToString(private.PublicKey().Bytes()))
}

// Agree returns the secret that only the owners of the two keys can compute.
func (k Key) Agree(private *ecdh.PrivateKey) ([]byte, error) {
	raw, err := hex.DecodeString(string(k))
	if err != nil {
		return nil, err
	}
	public, err := ecdh.X25519().NewPublicKey(raw)
	if err != nil {
		return nil, err
	}
	return private.ECDH(public)
}

// Credentials are a node's changing tokens, and what it knows of other nodes' keys. No method uses the network.
type Credentials interface {
	// Key returns this node's key, or nil.
	Key() *ecdh.PrivateKey
	// Accepted returns the tokens that other nodes may prove. This node proves the first.
	Accepted() []string
	// Admits reports whether a node that has proved a key and a token may have a connection now.
	Admits(key Key, token string) bool
	// Renewal returns the present tokens as JSON that only the owner of a key can read, or nil if it gets none.
	Renewal(key Key, nonce []byte) []byte
	// Renew applies another node's Renewal. It fails unless that node is a master whose tokens are this node's, or
	// follow them.
	Renew(renewal, nonce []byte) error
}

// fixedToken is the Credentials of a node without a key.
type fixedToken string

func (fixedToken) Key() *ecdh.PrivateKey      { return nil }
func (t fixedToken) Accepted() []string       { return []string{string(t)} }
func (fixedToken) Admits(Key, string) bool    { return true }
func (fixedToken) Renewal(Key, []byte) []byte { return nil }
func (fixedToken) Renew(_, _ []byte) error    { return ErrToken }

// proved is what the other end of a connection has proved in the handshake.
type proved struct {
	key   Key
	token string
}

// bindKeys makes the proofs of a transcript depend on both nodes' keys, if both have one.
func (p *Peers) bindKeys(t *transcript, other Key) error {
	own := p.opt.Credentials.Key()
	if own == nil || other == "" {
		return nil
	}
	shared, err := other.Agree(own)
	if err != nil {
		return malformed("the other node's key is invalid: %v", err)
	}
	t.add(shared)
	t.proved.key = other
	return nil
}

func (p *Peers) admits(other proved) bool { return p.opt.Credentials.Admits(other.key, other.token) }

// Removed is the error for a node whose key was revoked.
func Removed(node yr.Node) error {
	return refuse(refusedRemoved, "node %q was removed from the cluster; to add the machine as a new node, "+
		"run `yr reset-node` there, and start it with the cluster's token", node)
}

// CloseRefused ends the accepted connections and the dialed streams of nodes that Credentials no longer admits.
// Fence ends the rest, when such a node is given up.
func (p *Peers) CloseRefused() {
	p.closeAccepted(func(a *accepted) bool { return !p.admits(a.sock.proved) })
	for key := range p.dialed.Range {
		if sock := key.(*socket); !p.admits(sock.proved) {
			_ = sock.tcp.Close()
		}
	}
}

// mayBeOutdated reports whether a handshake may have failed because one end has missed a rotation.
func mayBeOutdated(err error) bool {
	var failed *net.OpError
	isTLSAlert := errors.As(err, &failed) && failed.Op == "remote error"
	isRefusal := yr.CodeOf(err) == yr.Unauthorized && !errors.Is(err, ErrRemoved)
	return isRefusal || isTLSAlert || errors.Is(err, ErrTLS) || errors.Is(err, syscall.ECONNRESET)
}

// ErrBehind is the result of Credentials.Renew if the other master has missed a rotation. It soon renews its own token.
var ErrBehind = errors.New("that master has a token that a rotation has replaced")

// RenewFrom asks the master at an address for the present tokens.
func (p *Peers) RenewFrom(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, renewTimeout)
	defer cancel()
	conn, err := p.connect(ctx, address)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	hello := message{kind: kindHello, protocol: protocolRenew, node: p.opt.Node, key: p.key}
	_, _ = rand.Read(hello.nonce[:]) // never fails on Linux
	if _, err := conn.Write(append([]byte(Preamble), hello.encode()...)); err != nil {
		return err
	}
	var renewal json.RawMessage
	if err := json.NewDecoder(io.LimitReader(conn, maxRenewal)).Decode(&renewal); err != nil {
		return err
	}
	return p.opt.Credentials.Renew(renewal, hello.nonce[:])
}
