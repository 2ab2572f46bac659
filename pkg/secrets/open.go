package secrets

import (
	"context"
	"errors"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
)

// At its start, a node checks that it can decrypt the records, and a master encrypts the records that are still plaintext.
const (
	// doneRecord exists once the records of all kinds are encrypted.
	doneRecord = "secrets/done"

	openTimeout   = 10 * time.Second // limits the first read of the records
	retryInterval = 2 * time.Second
)

// Open fails if the records hold something that this node cannot decrypt.
func (s *Store) Open(ctx context.Context) error {
	first, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	if _, err := s.load(first); errors.Is(err, errToken) { // any other error recurs when the key is needed
		if err := s.discardKey(ctx); err != nil {
			return err
		}
	}
	background, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.running.Go(func() {
		for !s.upgrade(background) {
			if !retry.Sleep(background, retryInterval) {
				return
			}
		}
	})
	return nil
}

// Close stops the background work. It does not close the underlying records.
func (s *Store) Close(context.Context) error {
	s.stop()
	s.running.Wait()
	return nil
}

// discardKey replaces a key that cannot be decrypted, if no record uses the key or Options.Discard is set.
func (s *Store) discardKey(ctx context.Context) error {
	old, _, err := s.Store.Get(ctx, keyRecord)
	if err != nil {
		return err
	}
	if _, _, err := s.unwrap(old); !errors.Is(err, errToken) { // another node has replaced the key
		return err
	}
	discard := func(r durable.Record, _ time.Duration) error {
		switch {
		case !isEncrypted(&r):
			return nil
		case !s.opt.Discard:
			return errToken
		}
		s.opt.Log.Warn().Str("record", r.Key).Msg("a record that cannot be decrypted is deleted")
		return durable.Delete(ctx, s.Store, r.Key)
	}
	if err := s.each(ctx, discard); err != nil {
		return err
	}
	if err := s.eachSandbox(ctx, discard); err != nil {
		return err
	}
	return s.publishForChangedToken(ctx, newKey(), old.Revision)
}

// upgrade does this node's part of encrypting the records, and reports whether that part is complete.
func (s *Store) upgrade(ctx context.Context) (complete bool) {
	var err error
	if s.opt.Master {
		err = s.Settle(ctx)
	} else {
		_, err = s.loadOrCreate(ctx)
	}
	if err != nil && ctx.Err() == nil {
		s.opt.Log.Warn().Err(err).Msg("environments in the records could not be encrypted; it is tried again")
	}
	return err == nil
}

// Settle encrypts the records that earlier releases have stored as plaintext. A backup calls it first.
func (s *Store) Settle(ctx context.Context) error {
	if _, err := s.loadOrCreate(ctx); err != nil {
		return err
	}
	rewrite := func(r durable.Record, ttl time.Duration) error {
		if isEncrypted(&r) {
			return nil
		}
		return s.rewrite(ctx, r, ttl)
	}
	if err := s.eachOnce(ctx, rewrite); err != nil {
		return err
	}
	_, found, err := s.Store.Get(ctx, sandboxesRecord)
	if err == nil && !found {
		_, err = durable.Put(ctx, s.Store, sandboxesRecord, nil)
	}
	if err != nil {
		return err
	}
	return s.eachSandbox(ctx, rewrite) // doneRecord does not cover them
}

// rewrite stores a plaintext record under the present key.
func (s *Store) rewrite(ctx context.Context, r durable.Record, ttl time.Duration) error {
	_, err := s.Apply(ctx, durable.Txn{ // a concurrent writer has already encrypted the record
		If: []durable.Condition{{Key: r.Key, Revision: r.Revision}},
		Do: []durable.Write{{Key: r.Key, Value: r.Value, Lease: r.Lease, TTL: ttl}},

		UseReserve: true, // a tenant at its quota must not make backups fail
	})
	return err
}

// visitor gets a record as it is stored, and the TTL with which to write it again.
type visitor func(r durable.Record, ttl time.Duration) error

// eachOnce is like each, but does nothing once it has succeeded in this cluster.
func (s *Store) eachOnce(ctx context.Context, visit visitor) error {
	if _, done, err := s.Store.Get(ctx, doneRecord); done || err != nil {
		return err
	}
	err := s.each(ctx, visit)
	if err == nil {
		_, err = durable.Put(ctx, s.Store, doneRecord, nil)
	}
	return err
}

// each visits the records of all kinds.
func (s *Store) each(ctx context.Context, visit visitor) error {
	for _, k := range kinds {
		for r, err := range durable.All(ctx, s.Store, k.prefix) {
			if err == nil && k.has(r.Key) {
				err = visit(r, k.ttl)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
