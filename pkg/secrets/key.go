package secrets

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"os"

	"yr/pkg/durable"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// The cluster has one random key. The records hold it encrypted with the token, which is in no backup.
const (
	keyRecord = "secrets/key" // a wrappedKey as JSON
	keyBytes  = 32
)

// DiscardVariable is the environment variable that sets Options.Discard.
const DiscardVariable = "YR_DISCARD_SECRETS"

var errToken = yr.E("decrypt the records", yr.Unauthorized, "environments and code in them were encrypted under another token; "+
	"start once with the token of the cluster that made the backup (--token-file). If that is lost, start with "+DiscardVariable+
	"=1, which deletes functions, jobs, deployed tasks, packages, types of actors, detached instances, checkpoints, "+
	"sandboxes and their snapshots")

type wrappedKey struct {
	SHA256  []byte `json:"sha256"` // of the key
	Wrapped []byte `json:"wrapped"`
}

func newCipher(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func (s *Store) tokenCipher(salt []byte) (cipher.AEAD, error) {
	key, err := hkdf.Key(sha256.New, []byte(s.opt.Token), salt, keyRecord, keyBytes)
	if err != nil {
		return nil, err
	}
	return newCipher(key)
}

// publish stores the key, encrypted with this node's token, unless its record has changed since the given revision.
func (s *Store) publish(ctx context.Context, key []byte, at durable.Revision) error {
	sum := sha256.Sum256(key)
	wrapper, err := s.tokenCipher(sum[:])
	if err != nil {
		return err
	}
	text, err := json.Marshal(wrappedKey{SHA256: sum[:], Wrapped: wrapper.Seal(nil, nil, key, nil)}) //nolint:gosec // this cipher draws its own nonce
	if err != nil {
		return err
	}
	_, _, err = durable.CompareAndSet(ctx, s.Store, keyRecord, at, text)
	return err
}

// load returns the cluster's key, or nil if the cluster has no key yet.
func (s *Store) load(ctx context.Context) (cipher.AEAD, error) {
	if known := s.key.Load(); known != nil {
		return *known, nil
	}
	r, ok, err := s.Store.Get(ctx, keyRecord)
	if !ok {
		return nil, err
	}
	raw, err := s.unwrap(ctx, r)
	if err != nil {
		return nil, err
	}
	key, err := newCipher(raw)
	if err == nil {
		s.key.Store(&key)
	}
	return key, err
}

// unwrap decrypts the key with the token and updates the key file. If the token has changed, it reads the file and updates the record.
func (s *Store) unwrap(ctx context.Context, r durable.Record) ([]byte, error) {
	var w wrappedKey
	if err := json.Unmarshal(r.Value, &w); err != nil {
		return nil, yr.Wrap("read record "+keyRecord, yr.VersionMismatch, err)
	}
	wrapper, err := s.tokenCipher(w.SHA256)
	if err != nil {
		return nil, err
	}
	remembered, _ := os.ReadFile(s.opt.KeyFile)
	if key, err := wrapper.Open(nil, nil, w.Wrapped, nil); err == nil {
		if !bytes.Equal(key, remembered) {
			err = session.WriteAtomic(s.opt.KeyFile, key, 0o600)
		}
		return key, yr.Wrap("remember the key of the records", yr.DiskFailed, err)
	}
	if sum := sha256.Sum256(remembered); !bytes.Equal(sum[:], w.SHA256) {
		return nil, errToken
	}
	return remembered, s.publish(ctx, remembered, r.Revision)
}

// loadOrCreate is like load, but creates a missing key.
func (s *Store) loadOrCreate(ctx context.Context) (cipher.AEAD, error) {
	for {
		if key, err := s.load(ctx); key != nil || err != nil {
			return key, err
		}
		if err := s.publish(ctx, newKey(), 0); err != nil {
			return nil, err
		}
	}
}

func newKey() []byte {
	key := make([]byte, keyBytes)
	_, _ = rand.Read(key) // never fails
	return key
}
