package tokens

// A tenant's token keeps its text when the cluster's token is rotated, so its record names the token that signed it.

import (
	"context"

	"github.com/golang-jwt/jwt/v5"

	"yr/pkg/certs"
	"yr/pkg/durable"
)

// stored is the record of a token.
type stored struct {
	Token
	// Signer is a Fingerprint. Releases up to 0.4.0 leave it empty, and their tokens are older than any rotation.
	Signer string `json:"signer,omitempty"`
}

// signer is derived from one of the cluster's tokens.
type signer struct {
	key []byte
	pin certs.Pin // see claimedAuthority
}

func (s *Store) signerFrom(clusterToken string) signer {
	known, ok := s.signers.Load(clusterToken)
	if !ok {
		known = signer{derive(clusterToken, "yr tenant token 1"), claimedAuthority(clusterToken)}
		s.signers.Store(clusterToken, known)
	}
	return known.(signer)
}

// textOf rebuilds a token. It fails if the cluster was started with another token since.
func (s *Store) textOf(t stored) (text string, ok bool) {
	ring := s.opt.Ring()
	clusterToken := ring.All()[0]
	if t.Signer != "" {
		if clusterToken, ok = ring.Find(t.Signer); !ok {
			return "", false
		}
	}
	by := s.signerFrom(clusterToken)
	return t.sign(by.key, by.pin), true
}

// verificationKeys includes former keys. They cannot forge a token, because only the text of a record is granted.
func (s *Store) verificationKeys(*jwt.Token) (any, error) {
	var set jwt.VerificationKeySet
	for _, clusterToken := range s.opt.Ring().All() {
		set.Keys = append(set.Keys, s.signerFrom(clusterToken).key)
	}
	return set, nil
}

// RevokeBefore revokes the tokens that were created before a revision of the records.
func RevokeBefore(ctx context.Context, records durable.Store, revision durable.Revision) error {
	for r, err := range durable.All(ctx, records, recordsPrefix) {
		if err == nil && r.Created < revision {
			_, err = records.Apply(ctx, durable.Txn{Do: []durable.Write{{Key: r.Key, Delete: true}, {Key: changedKey}}})
		}
		if err != nil {
			return err
		}
	}
	return nil
}
