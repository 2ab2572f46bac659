// Package keyring gives each node a key of its own, revokes it, and replaces the cluster's token while the nodes serve.
//
// A Keyring is what one node knows, and needs no other node. A Service keeps it equal to the cluster's records.
package keyring

import (
	"crypto/ecdh"
	"crypto/sha256"
	"path/filepath"
	"reflect"
	"sync"
	"sync/atomic"

	"yr/pkg/datadir"
	"yr/pkg/durable"
	"yr/pkg/peer"
	"yr/pkg/session"
	"yr/pkg/tokens"
)

// Options configure a Keyring.
type Options struct {
	Dir    string // the data directory; empty: the node has no key, and its token is never replaced
	Token  string // the one that the node was started with
	Master bool
	// Install writes the certificates that are derived from the tokens. Its calls do not overlap.
	Install func(tokens.Ring) error
}

// Keyring implements peer.Credentials. It is safe for concurrent use.
type Keyring struct {
	opt     Options
	key     *ecdh.PrivateKey
	renewed chan struct{} // see Renewed

	changing sync.Mutex // held while known, the file and the certificates change
	known    atomic.Pointer[knowledge]
}

// knowledge is replaced as a whole, so that a master never has a new token together with an outdated roster.
type knowledge struct {
	Ring     tokens.Ring      `json:"tokens"`
	Roster   roster           `json:"roster"`
	Revision durable.Revision `json:"revision"` // of the roster; 0 if it is from the file
}

// Load reads a node's keyring, or makes its key. The token is stored only once the cluster has accepted it.
func Load(o Options) (_ *Keyring, err error) {
	k := &Keyring{opt: o, renewed: make(chan struct{}, 1)}
	var f file
	if o.Dir != "" {
		if f, err = readOrCreateFile(o.Dir); err != nil {
			return nil, err
		}
		if k.key, err = ecdh.X25519().NewPrivateKey(f.Key); err != nil {
			return nil, err
		}
	}
	if !f.Ring.Knows(o.Token) { // the roster may list nodes that were removed before this token was made
		f.Roster = roster{}
	}
	k.known.Store(&knowledge{Ring: f.ringFor(o.Token), Roster: f.Roster})
	return k, o.Install(k.Ring())
}

// Ring returns the cluster's tokens. It is a tokens.RingSource.
func (k *Keyring) Ring() tokens.Ring { return k.known.Load().Ring }

// Key implements peer.Credentials.
func (k *Keyring) Key() *ecdh.PrivateKey { return k.key }

// Accepted implements peer.Credentials.
func (k *Keyring) Accepted() []string { return k.Ring().Accepted() }

// Admits implements peer.Credentials. A member's connection outlasts the token with which it was made.
func (k *Keyring) Admits(key peer.Key, token string) bool {
	known := k.known.Load()
	m, isMember := known.Roster.Members[key]
	return !known.Roster.Revoked[key] && (isMember && !m.Leaving || known.Ring.Accepts(token))
}

// SigningSecret is known to no other node, and outlasts rotations. It is empty if the node has no key.
func (k *Keyring) SigningSecret() string {
	if k.key == nil {
		return ""
	}
	sum := sha256.Sum256(append([]byte("yr node signature 1"), k.key.Bytes()...))
	return string(sum[:])
}

// Renewed signals that the node has caught up with a rotation that went on without it.
func (k *Keyring) Renewed() <-chan struct{} { return k.renewed }

func (k *Keyring) signalRenewed() {
	select {
	case k.renewed <- struct{}{}:
	default:
	}
}

// change edits what the node knows. New tokens are used only when they are on disk. A new roster alone applies even if
// the disk is full, because it may revoke a node.
func (k *Keyring) change(edit func(*knowledge)) error {
	k.changing.Lock()
	defer k.changing.Unlock()
	before := k.known.Load()
	next := *before
	edit(&next)
	f := file{Key: k.key.Bytes(), Ring: next.Ring, Roster: next.Roster}
	if !k.opt.Master {
		f.Roster = f.Roster.masters()
	}
	err := f.write(k.opt.Dir)
	if err == nil && next.Ring.Current != before.Ring.Current {
		err = session.WriteAtomic(filepath.Join(k.opt.Dir, datadir.TokenFile), []byte(next.Ring.Current), 0o600)
	}
	if err == nil && !reflect.DeepEqual(next.Ring, before.Ring) {
		err = k.opt.Install(next.Ring)
	}
	if err != nil {
		next.Ring = before.Ring
	}
	k.known.Store(&next)
	return err
}
