package secrets

import (
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"slices"

	"yr/pkg/durable"
)

// DeriveKeys returns keys for data outside the records: one from the cluster's present key, and then one from each
// former key. Like the records, they can be recovered from a backup only with its token.
func (s *Store) DeriveKeys(ctx context.Context, purpose string) ([][]byte, error) {
	known, err := s.loadOrCreate(ctx)
	if err != nil {
		return nil, err
	}
	return known.derive(purpose)
}

// KeyRecord is the record that has the cluster's keys, encrypted with its token.
const KeyRecord = keyRecord

// DeriveKeysOf is like DeriveKeys for the value of KeyRecord. Its error has the code Unauthorized for another token.
func DeriveKeysOf(record []byte, token, purpose string) ([][]byte, error) {
	known, _, err := New(Options{Token: token}).unwrap(durable.Record{Value: record})
	if err != nil {
		return nil, err
	}
	return known.derive(purpose)
}

func (k *keys) derive(purpose string) (derived [][]byte, _ error) {
	for key := range slices.Chunk(k.raw, keyBytes) {
		one, err := hkdf.Key(sha256.New, key, nil, purpose, keyBytes)
		if err != nil {
			return nil, err
		}
		derived = append(derived, one)
	}
	return derived, nil
}
