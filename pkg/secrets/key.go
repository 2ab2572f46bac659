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
	"slices"

	"yr/pkg/durable"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// The cluster has one random key. The records hold it encrypted with the token, which is in no backup.
const (
	keyRecord = "secrets/key" // a wrappedKey as JSON
	keyBytes  = 32

	// TokenChangedRecord is created, empty, by the first node that starts with another token than the cluster had.
	TokenChangedRecord = "credentials/token-changed"
	// TokensRecord is encrypted, and has the cluster's former tokens.
	TokensRecord = "secrets/tokens"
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
	Former  []byte `json:"former,omitempty"` // the keys that this one has replaced, encrypted with it
}

// keys is the decrypted key record. The present key is first. Former keys only decrypt.
type keys struct {
	raw      []byte // keyBytes for each key
	ciphers  []cipher.AEAD
	revision durable.Revision
}

func newCipher(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func tokenCipher(token string, salt []byte) (cipher.AEAD, error) {
	key, err := hkdf.Key(sha256.New, []byte(token), salt, keyRecord, keyBytes)
	if err != nil {
		return nil, err
	}
	return newCipher(key)
}

// publish stores keys, encrypted with a token, unless their record has changed since the given revision.
func (s *Store) publish(ctx context.Context, token string, raw []byte, at durable.Revision, also ...durable.Write) error {
	key, former := raw[:keyBytes], raw[keyBytes:]
	sum := sha256.Sum256(key)
	wrapper, err := tokenCipher(token, sum[:])
	if err != nil {
		return err
	}
	present, err := newCipher(key)
	if err != nil {
		return err
	}
	w := wrappedKey{SHA256: sum[:], Wrapped: wrapper.Seal(nil, nil, key, nil)} //nolint:gosec // this cipher draws its own nonce
	if len(former) > 0 {
		w.Former = present.Seal(nil, nil, former, []byte(keyRecord)) //nolint:gosec // as above
	}
	text, err := json.Marshal(w)
	if err != nil {
		return err
	}
	_, err = s.Store.Apply(ctx, durable.Txn{
		If: []durable.Condition{{Key: keyRecord, Revision: at}}, Do: append(also, durable.Write{Key: keyRecord, Value: text}),
	})
	return err
}

// publishForChangedToken is publish for a record that this node's token did not open.
func (s *Store) publishForChangedToken(ctx context.Context, raw []byte, at durable.Revision) error {
	return s.publish(ctx, s.opt.Ring().Current, raw, at, durable.Write{Key: TokenChangedRecord})
}

// load returns the cluster's keys as last read, or nil if the cluster has no key yet.
func (s *Store) load(ctx context.Context) (*keys, error) {
	if known := s.keys.Load(); known != nil {
		return known, nil
	}
	return s.reload(ctx)
}

// Refresh reads the cluster's key again, and updates the key file.
func (s *Store) Refresh(ctx context.Context) error {
	_, err := s.reload(ctx)
	return err
}

func (s *Store) reload(ctx context.Context) (*keys, error) {
	for {
		r, ok, err := s.Store.Get(ctx, keyRecord)
		if !ok {
			return nil, err
		}
		k, byToken, err := s.unwrap(r)
		if err != nil {
			return nil, err
		}
		if byToken || s.keys.Load() != nil { // only a node that starts brings another token
			return s.remember(k)
		}
		if err := s.publishForChangedToken(ctx, k.raw, r.Revision); err != nil {
			return nil, err
		}
	}
}

// remember keeps keys in memory and in the key file, unless newer ones are there. It returns the newest.
func (s *Store) remember(k *keys) (*keys, error) {
	s.remembering.Lock()
	defer s.remembering.Unlock()
	if known := s.keys.Load(); known != nil && known.revision >= k.revision {
		return known, nil
	}
	if remembered, _ := os.ReadFile(s.opt.KeyFile); !bytes.Equal(k.raw[:keyBytes], remembered) {
		if err := session.WriteAtomic(s.opt.KeyFile, k.raw[:keyBytes], 0o600); err != nil {
			return nil, yr.Wrap("remember the key of the records", yr.DiskFailed, err)
		}
	}
	s.keys.Store(k)
	return k, nil
}

// unwrap decrypts the key record with a token, or else with the key file.
func (s *Store) unwrap(r durable.Record) (_ *keys, byToken bool, _ error) {
	var w wrappedKey
	if err := json.Unmarshal(r.Value, &w); err != nil {
		return nil, false, yr.Wrap("read record "+keyRecord, yr.VersionMismatch, err)
	}
	key, byToken := w.open(s.opt.Ring().Accepted())
	if !byToken {
		key, _ = os.ReadFile(s.opt.KeyFile)
	}
	if sum := sha256.Sum256(key); !bytes.Equal(sum[:], w.SHA256) {
		return nil, false, errToken
	}
	k := &keys{raw: key, revision: r.Revision}
	present, err := newCipher(key)
	if err == nil && len(w.Former) > 0 {
		k.raw, err = present.Open(key, nil, w.Former, []byte(keyRecord))
	}
	if err != nil {
		return nil, false, yr.Wrap("read record "+keyRecord, yr.Deserialization, err)
	}
	for one := range slices.Chunk(k.raw, keyBytes) {
		c, _ := newCipher(one) // the length is right
		k.ciphers = append(k.ciphers, c)
	}
	return k, byToken, nil
}

func (w wrappedKey) open(tokens []string) (key []byte, ok bool) {
	for _, token := range tokens {
		wrapper, err := tokenCipher(token, w.SHA256)
		if err == nil {
			key, err = wrapper.Open(nil, nil, w.Wrapped, nil)
		}
		if err == nil {
			return key, true
		}
	}
	return nil, false
}

// loadOrCreate is like load, but creates a missing key.
func (s *Store) loadOrCreate(ctx context.Context) (*keys, error) {
	for {
		if key, err := s.load(ctx); key != nil || err != nil {
			return key, err
		}
		if err := s.publish(ctx, s.opt.Ring().Current, newKey(), 0); err != nil {
			return nil, err
		}
	}
}

func newKey() []byte {
	key := make([]byte, keyBytes)
	_, _ = rand.Read(key) // never fails
	return key
}
