package secrets

import (
	"context"
	"errors"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
)

// What a start does: it checks that the records can be decrypted, and has plain ones encrypted.
const (
	// doneRecord is there once no record of an earlier version is plain any more.
	doneRecord = "secrets/done"

	openPatience = 10 * time.Second // for the records to answer at the start
	again        = 2 * time.Second
)

// Open fails if the records hold something that this node cannot decrypt.
func (s *Store) Open(ctx context.Context) error {
	first, cancel := context.WithTimeout(ctx, openPatience)
	defer cancel()
	if _, err := s.load(first); errors.Is(err, errToken) { // any other error comes again when the key is needed
		if err := s.replaceKey(ctx); err != nil {
			return err
		}
	}
	life, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.running.Go(func() {
		for !s.upgrade(life) {
			if !retry.Sleep(life, again) {
				return
			}
		}
	})
	return nil
}

// Close ends the work in the background. The records are the caller's.
func (s *Store) Close(context.Context) error {
	s.stop()
	s.running.Wait()
	return nil
}

// replaceKey gives up a key that cannot be had, if nothing is encrypted with it or that is to be discarded.
func (s *Store) replaceKey(ctx context.Context) error {
	old, _, err := s.Store.Get(ctx, keyRecord)
	if err != nil {
		return err
	}
	if _, err := s.unwrap(ctx, old); !errors.Is(err, errToken) { // another node was faster
		return err
	}
	err = s.each(ctx, func(_ kind, r durable.Record) error {
		switch {
		case !isEncrypted(&r):
			return nil
		case !s.opt.Discard:
			return errToken
		}
		s.opt.Log.Warn().Str("record", r.Key).Msg("a record that cannot be decrypted is deleted")
		return durable.Delete(ctx, s.Store, r.Key)
	})
	if err != nil {
		return err
	}
	return s.publish(ctx, newKey(), old.Revision)
}

// upgrade reports whether this node has nothing more to do for the records to be encrypted.
func (s *Store) upgrade(ctx context.Context) bool {
	key, err := s.establish(ctx)
	if key != nil && s.opt.Master {
		err = s.encryptPlain(ctx)
	}
	if err != nil && ctx.Err() == nil {
		s.opt.Log.Warn().Err(err).Msg("environments in the records could not be encrypted; it is tried again")
	}
	return err == nil && (key != nil || !s.opt.Master)
}

// Settle encrypts what is still plain, if the cluster's nodes allow it. A backup waits for it.
func (s *Store) Settle(ctx context.Context) error {
	if key, err := s.establish(ctx); key == nil {
		if err == nil {
			s.opt.Log.Warn().Msg("a backup is made with plain environments, because a node of an older version runs or has run within the last hour")
		}
		return err
	}
	return s.encryptPlain(ctx)
}

func (s *Store) encryptPlain(ctx context.Context) error {
	if _, done, err := s.Store.Get(ctx, doneRecord); done || err != nil {
		return err
	}
	err := s.each(ctx, func(k kind, r durable.Record) error {
		if isEncrypted(&r) {
			return nil
		}
		_, err := s.Apply(ctx, durable.Txn{ // whoever has changed it meanwhile has encrypted it
			If: []durable.Condition{{Key: r.Key, Revision: r.Revision}},
			Do: []durable.Write{{Key: r.Key, Value: r.Value, Lease: r.Lease, TTL: k.ttl}},
		})
		return err
	})
	if err == nil {
		_, err = durable.Put(ctx, s.Store, doneRecord, nil)
	}
	return err
}

// each visits the records of all kinds as they are stored.
func (s *Store) each(ctx context.Context, visit func(kind, durable.Record) error) error {
	for _, k := range kinds {
		for r, err := range durable.All(ctx, s.Store, k.prefix) {
			if err == nil && k.has(r.Key) {
				err = visit(k, r)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
