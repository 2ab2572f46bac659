package secrets

// Replaces the cluster's key while nodes read and write. Both steps may be repeated after a crash.

import (
	"context"
	"slices"
	"time"

	"yr/pkg/durable"
)

// ReplaceKey makes a new key, which only a token opens. From then on every node encrypts with it.
func (s *Store) ReplaceKey(ctx context.Context, token string) error {
	key := newKey()
	for {
		if err := s.Refresh(ctx); err != nil {
			return err
		}
		old, err := s.loadOrCreate(ctx)
		if err != nil || slices.Equal(old.raw[:keyBytes], key) {
			return err
		}
		if !s.opt.Ring().Accepts(token) { // this node has led an earlier rotation, and was paused
			return errToken
		}
		if err := s.publish(ctx, token, slices.Concat(key, old.raw), old.revision); err != nil {
			return err
		}
	}
}

// Reencrypt rewrites the records that a former key opens.
func (s *Store) Reencrypt(ctx context.Context) error {
	present, err := s.reload(ctx)
	if present == nil {
		return err
	}
	rewrite := func(r durable.Record, ttl time.Duration) error {
		if !isEncrypted(&r) {
			return nil
		}
		value, ok := openWith(present.ciphers[1:], &r)
		if !ok || len(value) == 0 { // an empty record is a lock, which must keep its revision and its TTL
			return nil
		}
		if isSandbox(r.Key) {
			ttl = sandboxTTL(value)
		}
		r.Value = value
		return s.rewrite(ctx, r, ttl)
	}
	if err := s.each(ctx, rewrite); err != nil {
		return err
	}
	return s.eachSandbox(ctx, rewrite)
}
