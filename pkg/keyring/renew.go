package keyring

// New tokens travel between two nodes' own keys. The old token has no part in that, because former nodes know it.

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"slices"

	"yr/pkg/peer"
)

// envelope is a message that only its recipient can read, and that only the owner of From can have written.
type envelope struct {
	From   peer.Key `json:"from"`
	Sealed []byte   `json:"sealed"`
}

var errUnknownMaster = errors.New("the answer is not from a master that this node knows, or has unrelated tokens")

func (k *Keyring) cipherWith(other peer.Key) (cipher.AEAD, error) {
	shared, err := other.Agree(k.key)
	if err != nil {
		return nil, err
	}
	key, err := hkdf.Key(sha256.New, shared, nil, "yr envelope 1", 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// seal binds a message to its direction, and to a purpose that the recipient must name too.
func (k *Keyring) seal(to peer.Key, purpose string, message []byte) (envelope, error) {
	c, err := k.cipherWith(to)
	if err != nil {
		return envelope{}, err
	}
	from := peer.KeyOf(k.key)
	return envelope{from, c.Seal(nil, nil, message, []byte(string(from)+purpose))}, nil //nolint:gosec // it draws its own nonce
}

func (k *Keyring) unseal(e envelope, purpose string) ([]byte, error) {
	c, err := k.cipherWith(e.From)
	if err != nil {
		return nil, err
	}
	return c.Open(nil, nil, e.Sealed, []byte(string(e.From)+purpose))
}

// Renewal implements peer.Credentials.
func (k *Keyring) Renewal(key peer.Key, nonce []byte) []byte {
	known := *k.known.Load()
	asker, isMember := known.Roster.Members[key]
	if !k.opt.Master || !isMember || asker.Leaving || known.Roster.Revoked[key] {
		return nil
	}
	e, err := k.seal(key, "renewal "+string(nonce), encode(known))
	if err != nil {
		return nil
	}
	return encode(e)
}

// Renew implements peer.Credentials.
func (k *Keyring) Renew(renewal, nonce []byte) error {
	var e envelope
	if err := json.Unmarshal(renewal, &e); err != nil {
		return err
	}
	if _, ok := k.known.Load().Roster.masters().Members[e.From]; !ok {
		return errUnknownMaster
	}
	text, err := k.unseal(e, "renewal "+string(nonce))
	if err != nil {
		return err
	}
	var theirs knowledge
	if err := json.Unmarshal(text, &theirs); err != nil {
		return err
	}
	switch own := k.Ring(); {
	case slices.Contains(own.Former, theirs.Ring.Current), own.Current == theirs.Ring.Next:
		return peer.ErrBehind
	case !theirs.Ring.Knows(own.Current):
		return errUnknownMaster
	}
	hasMissedSteps := false
	err = k.change(func(own *knowledge) {
		hasMissedSteps = slices.Contains(theirs.Ring.Former, own.Ring.Current)
		bringsNext := theirs.Ring.Current == own.Ring.Current && theirs.Ring.Next != ""
		if !hasMissedSteps && !bringsNext {
			return
		}
		own.Ring = theirs.Ring
		if hasMissedSteps || theirs.Revision > own.Revision {
			own.Roster, own.Revision = theirs.Roster, max(own.Revision, theirs.Revision)
		}
	})
	if hasMissedSteps {
		k.signalRenewed()
	}
	return err
}
