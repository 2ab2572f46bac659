package secrets

import (
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"slices"
)

// DeriveKeys returns keys for data outside the records: one from the cluster's present key, and then one from each
// former key. Like the records, they can be recovered from a backup only with its token.
func (s *Store) DeriveKeys(ctx context.Context, purpose string) (derived [][]byte, _ error) {
	known, err := s.loadOrCreate(ctx)
	if err != nil {
		return nil, err
	}
	for key := range slices.Chunk(known.raw, keyBytes) {
		one, err := hkdf.Key(sha256.New, key, nil, purpose, keyBytes)
		if err != nil {
			return nil, err
		}
		derived = append(derived, one)
	}
	return derived, nil
}
