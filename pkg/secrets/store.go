// Package secrets encrypts the records that may hold environment variables, so that a backup does not reveal them.
//
// Store wraps the cluster's records, and its callers see plaintext. A record is encrypted as a whole.
package secrets

import (
	"bytes"
	"context"
	"crypto/cipher"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/durable"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// kind is a set of records that are encrypted.
type kind struct {
	prefix    string
	substring string        // a substring that the keys must contain
	ttl       time.Duration // the TTL that these records are written with, which a read does not return
}

// checkpoints occurs in the keys of checkpoints, whose head records contain the options of their instances.
const checkpoints = "~00~24checkpoint~2f"

var kinds = []kind{
	{prefix: "acme/hosts/"}, // private keys
	{prefix: "acme/files/"},
	{prefix: TokensRecord},
	{prefix: "settings/"}, // keys of buckets
	{prefix: "functions/"},
	{prefix: "applications/data/"},
	{prefix: "jobs/states/"},
	{prefix: "services/requests/"}, // headers may have credentials
	{prefix: "tasks/versions/"},
	{prefix: "tasks/sources/", ttl: 24 * time.Hour},
	{prefix: "agent/instances/"},
	{prefix: "actors/catalog/types/"},
	{prefix: "packages/chunks/"}, // a zip may have a .env
	{prefix: "keys/heads/", substring: checkpoints},
	{prefix: "keys/values/", substring: checkpoints},
}

func (k kind) has(key string) bool {
	return strings.HasPrefix(key, k.prefix) && strings.Contains(key, k.substring)
}

func isSecret(key string) bool {
	return isSandbox(key) || slices.ContainsFunc(kinds, func(k kind) bool { return k.has(key) })
}

// magic begins an encrypted value. No JSON, protobuf or versioned record begins with a zero.
// AES-256-GCM follows, nonce first, with the record's key as additional data.
const magic = "\x00yrseal1"

func isEncrypted(r *durable.Record) bool {
	return bytes.HasPrefix(r.Value, []byte(magic)) && isSecret(r.Key)
}

// Options configure a Store.
type Options struct {
	Records durable.Store
	Token   string
	Ring    tokens.RingSource // nil: Token is never replaced
	KeyFile string            // where this node remembers the cluster's key, so that the token can be changed
	Master  bool              // this node encrypts the records of earlier versions; at least one node must
	Discard bool              // Open deletes what cannot be decrypted, instead of failing
	Log     zerolog.Logger
}

// Store is a durable.Store that encrypts.
type Store struct {
	durable.Store
	opt Options

	keys        atomic.Pointer[keys] // nil until the cluster's key is loaded
	remembering sync.Mutex           // held while keys and the key file change

	stop    context.CancelFunc
	running sync.WaitGroup
}

// New makes a closed Store.
func New(o Options) *Store {
	o.Ring = o.Ring.Or(o.Token)
	return &Store{Store: o.Records, opt: o, stop: func() {}}
}

// Apply implements durable.Store.
func (s *Store) Apply(ctx context.Context, t durable.Txn) (durable.Result, error) {
	apply := s.Store.Apply
	if slices.ContainsFunc(t.Do, writesSecret) {
		apply = s.applyEncrypted
	}
	result, err := apply(ctx, t)
	if err != nil {
		return result, err
	}
	return result, s.decryptAll(ctx, result.Current)
}

func writesSecret(w durable.Write) bool { return !w.Delete && isSecret(w.Key) }

// applyEncrypted adds the condition that the key is still the cluster's, so that nothing is stored under a former key.
func (s *Store) applyEncrypted(ctx context.Context, t durable.Txn) (durable.Result, error) {
	k, err := s.loadOrCreate(ctx)
	if err == nil && len(t.If)+len(t.Do) >= durable.MaxTxn { // there is no room for the condition
		if err := s.Refresh(ctx); err != nil {
			return durable.Result{}, err
		}
		return s.Store.Apply(ctx, s.keys.Load().encrypt(t))
	}
	for ; k != nil; k, err = s.reload(ctx) {
		sealed := k.encrypt(t)
		sealed.If = append(slices.Clip(t.If), durable.Condition{Key: keyRecord, Revision: k.revision})
		result, err := s.Store.Apply(ctx, sealed)
		if err != nil || result.OK {
			return result, err
		}
		present := result.Current[len(t.If)].Revision
		if present == k.revision {
			result.Current = result.Current[:len(t.If)]
			return result, nil
		}
		if present < k.revision {
			break
		}
	}
	if err == nil {
		err = yr.E("encrypt a record", yr.Deserialization, "the records lack this node's key; after a restore, restart the node")
	}
	return durable.Result{}, err
}

// encrypt encrypts the secret values of t.
func (k *keys) encrypt(t durable.Txn) durable.Txn {
	t.Do = slices.Clone(t.Do)
	for i, w := range t.Do {
		if writesSecret(w) {
			t.Do[i].Value = k.ciphers[0].Seal([]byte(magic), nil, w.Value, []byte(w.Key)) //nolint:gosec // this cipher draws its own nonce
		}
	}
	return t
}

// Get implements durable.Store.
func (s *Store) Get(ctx context.Context, key string) (durable.Record, bool, error) {
	r, ok, err := s.Store.Get(ctx, key)
	if err == nil {
		err = s.decrypt(ctx, &r)
	}
	return r, ok && err == nil, err
}

// Range implements durable.Store.
func (s *Store) Range(ctx context.Context, from, to string, limit int) (durable.Page, error) {
	page, err := s.Store.Range(ctx, from, to, limit)
	if err != nil {
		return page, err
	}
	return page, s.decryptAll(ctx, page.Records)
}

// Watch implements durable.Store.
func (s *Store) Watch(ctx context.Context, prefix string, after durable.Revision) (<-chan durable.Changes, error) {
	overlaps := func(other string) bool { return strings.HasPrefix(other, prefix) || strings.HasPrefix(prefix, other) }
	mayHaveSandboxes := overlaps(sandboxesPrefix) || overlaps(programsPrefix)
	if !mayHaveSandboxes && !slices.ContainsFunc(kinds, func(k kind) bool { return overlaps(k.prefix) }) {
		return s.Store.Watch(ctx, prefix, after)
	}
	ctx, stop := context.WithCancel(ctx)
	encrypted, err := s.Store.Watch(ctx, prefix, after)
	if err != nil {
		stop()
		return nil, err
	}
	plain := make(chan durable.Changes)
	go func() { // owned by the watcher, which sees the channel close
		defer close(plain)
		defer stop()
		for step := range encrypted {
			step = s.decryptChanges(ctx, step)
			select {
			case plain <- step:
			case <-ctx.Done():
				return
			}
			if step.Err != nil {
				return
			}
		}
	}()
	return plain, nil
}

func (s *Store) decryptChanges(ctx context.Context, step durable.Changes) durable.Changes {
	const overhead = int64(len(magic)) + 28 // nonce and tag
	step.Events = slices.Clone(step.Events)
	for i := range step.Events {
		r := &step.Events[i].Record
		if r.Size > durable.MaxInline && r.Size <= durable.MaxInline+overhead && isSecret(r.Key) {
			// Encryption has made the value too large for a watch event. This error makes the watcher reload all records.
			return durable.Changes{Err: durable.ErrCompacted}
		}
		if err := s.decrypt(ctx, r); err != nil {
			return durable.Changes{Err: err}
		}
	}
	return step
}

func (s *Store) decryptAll(ctx context.Context, records []durable.Record) error {
	for i := range records {
		if err := s.decrypt(ctx, &records[i]); err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) decrypt(ctx context.Context, r *durable.Record) error {
	if !isEncrypted(r) {
		return nil
	}
	for _, load := range []func(context.Context) (*keys, error){s.load, s.reload} { // the key may have been replaced
		k, err := load(ctx)
		if err != nil {
			return err
		}
		if k == nil {
			break
		}
		if value, ok := openWith(k.ciphers, r); ok {
			r.Value, r.Size = value, int64(len(value))
			return nil
		}
	}
	return yr.E("read record "+r.Key, yr.Deserialization, "it is damaged, or not encrypted with the key that this node knows; after a restore, restart the node")
}

func openWith(ciphers []cipher.AEAD, r *durable.Record) ([]byte, bool) {
	for _, c := range ciphers {
		if value, err := c.Open(nil, nil, r.Value[len(magic):], []byte(r.Key)); err == nil {
			return value, true
		}
	}
	return nil, false
}
