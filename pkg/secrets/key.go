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
	"time"

	"yr/pkg/durable"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// The cluster has one random key. The records hold it encrypted with the token, which is in no backup.
const (
	keyRecord     = "secrets/key"      // a wrappedKey as JSON
	nodesPrefix   = "secrets/nodes/"   // followed by the name of a node that can decrypt; the value is empty
	awaitedPrefix = "secrets/awaited/" // the same for a node that ran recently and has not announced that it can decrypt
	keyBytes      = 32

	awaitedTTL    = time.Hour // long enough for a reboot or a repair
	renewInterval = time.Minute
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

// loadOrCreate is like load, but creates a missing key if every running node can decrypt.
func (s *Store) loadOrCreate(ctx context.Context) (cipher.AEAD, error) {
	if key, err := s.load(ctx); key != nil || err != nil {
		return key, err
	}
	if able, err := s.allCanDecrypt(ctx); !able {
		return nil, err
	}
	if err := s.publish(ctx, newKey(), 0); err != nil {
		return nil, err
	}
	return s.load(ctx)
}

func newKey() []byte {
	key := make([]byte, keyBytes)
	_, _ = rand.Read(key) // never fails
	return key
}

// allCanDecrypt reports whether all other nodes have announced that they can decrypt. If not, this node makes its own announcement.
func (s *Store) allCanDecrypt(ctx context.Context) (bool, error) {
	nodes, err := s.opt.Nodes(ctx)
	if err != nil {
		return false, err
	}
	able, err := s.nodesUnder(ctx, nodesPrefix)
	if err != nil {
		return false, err
	}
	old, err := s.awaitedNode(ctx, awaitedPrefix, nodes, able)
	if old != "" && !able[s.opt.Node] {
		s.opt.Log.Warn().Str("node", string(old)).Msg("environments are not encrypted until this node runs a version that can decrypt them")
		_, err = durable.Put(ctx, s.Store, nodesPrefix+string(s.opt.Node), nil)
	}
	return old == "" && err == nil, err
}

// awaitedNode returns another node that is not able to decrypt, or "". A record under prefix makes such a node count
// for awaitedTTL after it was last seen, because it may only be restarting.
func (s *Store) awaitedNode(ctx context.Context, prefix string, nodes []yr.NodeView, able map[yr.Node]bool) (yr.Node, error) {
	awaited, err := s.nodesUnder(ctx, prefix)
	if err != nil {
		return "", err
	}
	last := s.renewed.Load()
	renew := last == nil || time.Since(*last) > renewInterval
	for _, n := range nodes {
		if n.ID == s.opt.Node || n.State.HasEnded() || able[n.ID] || awaited[n.ID] && !renew {
			continue
		}
		if _, err := s.Store.Apply(ctx, durable.Txn{Do: []durable.Write{{Key: prefix + string(n.ID), TTL: awaitedTTL}}}); err != nil {
			return "", err
		}
		awaited[n.ID] = true
		s.renewed.Store(new(time.Now()))
	}
	for node := range awaited {
		if node != s.opt.Node && !able[node] {
			return node, nil
		}
	}
	return "", nil
}

// nodesUnder returns the nodes that have a record under a prefix.
func (s *Store) nodesUnder(ctx context.Context, prefix string) (map[yr.Node]bool, error) {
	nodes := map[yr.Node]bool{}
	for r, err := range durable.All(ctx, s.Store, prefix) {
		if err != nil {
			return nil, err
		}
		nodes[yr.Node(r.Key[len(prefix):])] = true
	}
	return nodes, nil
}
