package tokens

// The cluster's own token, which a rotation replaces while the nodes run.

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"slices"
)

// Ring holds the cluster's tokens as one node knows them. Its slice is never changed in place.
type Ring struct {
	Current string   `json:"current,omitempty"` // the token that this node proves and signs with
	Next    string   `json:"next,omitempty"`    // already accepted, because other nodes will soon use it
	Former  []string `json:"former,omitempty"`  // the tokens that rotations have replaced, the oldest first
	Overlap bool     `json:"overlap,omitempty"` // the last of Former is still accepted
}

// RingSource returns a node's present Ring.
type RingSource func() Ring

// Or returns s, or if s is nil the source of a token that is never replaced.
func (s RingSource) Or(token string) RingSource {
	if s != nil {
		return s
	}
	return func() Ring { return Ring{Current: token} }
}

// Accepted returns the tokens that give access, Current first.
func (r Ring) Accepted() []string {
	accepted := []string{r.Current}
	if r.Next != "" {
		accepted = append(accepted, r.Next)
	}
	if r.Overlap {
		accepted = append(accepted, r.Former[len(r.Former)-1])
	}
	return accepted
}

// All also returns the tokens that no longer give access. The oldest is first.
func (r Ring) All() []string {
	all := append(slices.Clone(r.Former), r.Current)
	if r.Next != "" {
		all = append(all, r.Next)
	}
	return all
}

// Accepts reports whether a text is one of Accepted.
func (r Ring) Accepts(text string) bool { return text != "" && containsSecret(r.Accepted(), text) }

// Knows reports whether a text is one of All.
func (r Ring) Knows(text string) bool { return text != "" && containsSecret(r.All(), text) }

// Find returns the token of All that has a fingerprint.
func (r Ring) Find(fingerprint string) (token string, ok bool) {
	for _, token := range slices.Backward(r.All()) {
		if Fingerprint(token) == fingerprint {
			return token, true
		}
	}
	return "", false
}

// Fingerprint names a cluster's token without revealing it.
func Fingerprint(token string) string {
	return hex.EncodeToString(derive(token, "yr token fingerprint 1")[:16])
}

func containsSecret(secrets []string, text string) bool {
	got := sha256.Sum256([]byte(text)) // digests have equal lengths, so the comparison takes constant time
	return slices.ContainsFunc(secrets, func(secret string) bool {
		want := sha256.Sum256([]byte(secret))
		return subtle.ConstantTimeCompare(got[:], want[:]) == 1
	})
}
