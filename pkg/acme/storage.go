package acme

// CertMagic's files and locks, in the records. They hold the account and the pending challenges.

import (
	"context"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"github.com/caddyserver/certmagic"

	"yr/pkg/durable"
	"yr/pkg/retry"
)

const (
	filesPrefix = "acme/files/"
	locksPrefix = "acme/locks/"
)

// storage implements certmagic.Storage.
type storage struct {
	records durable.Store
	held    sync.Map // the revision of each lock that this node holds, by name
}

// apply has its own timeout, because CertMagic cleans up with contexts that never end.
func (s *storage) apply(ctx context.Context, w durable.Write, only ...durable.Condition) (durable.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	return s.records.Apply(ctx, durable.Txn{If: only, Do: []durable.Write{w}})
}

// Store writes a file.
func (s *storage) Store(ctx context.Context, key string, value []byte) error {
	_, err := s.apply(ctx, durable.Write{Key: filesPrefix + key, Value: value})
	return err
}

// Load reads a file.
func (s *storage) Load(ctx context.Context, key string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	r, found, err := s.records.Get(ctx, filesPrefix+key)
	if err == nil && !found {
		err = fs.ErrNotExist
	}
	return r.Value, err
}

// Delete removes a file. An issuer deletes no folders.
func (s *storage) Delete(ctx context.Context, key string) error {
	_, err := s.apply(ctx, durable.Write{Key: filesPrefix + key, Delete: true})
	return err
}

// Exists reports whether there is such a file or folder.
func (s *storage) Exists(ctx context.Context, key string) bool {
	_, err := s.Stat(ctx, key)
	return err == nil
}

// Stat describes a file or folder.
func (s *storage) Stat(ctx context.Context, key string) (certmagic.KeyInfo, error) {
	if _, err := s.List(ctx, key, false); err == nil {
		return certmagic.KeyInfo{Key: key}, nil
	}
	value, err := s.Load(ctx, key)
	return certmagic.KeyInfo{Key: key, Size: int64(len(value)), IsTerminal: true}, err
}

// List returns the paths in a folder.
func (s *storage) List(ctx context.Context, folder string, recursive bool) (paths []string, _ error) {
	prefix := filesPrefix + folder + "/"
	for r, err := range durable.All(ctx, s.records, prefix) {
		if err != nil {
			return nil, err
		}
		name := strings.TrimPrefix(r.Key, prefix)
		if !recursive {
			name, _, _ = strings.Cut(name, "/")
		}
		paths = append(paths, folder+"/"+name)
	}
	if len(paths) == 0 {
		return nil, fs.ErrNotExist
	}
	return slices.Compact(paths), nil
}

// Lock waits for a lock. Locks are held only within an order, so one expires after orderTimeout.
func (s *storage) Lock(ctx context.Context, name string) error {
	for key := locksPrefix + name; ; {
		result, err := s.apply(ctx, durable.Write{Key: key, TTL: orderTimeout}, durable.Condition{Key: key})
		switch {
		case err != nil:
			return err
		case result.OK:
			s.held.Store(name, result.Revision)
			return nil
		case !retry.Sleep(ctx, pollInterval):
			return ctx.Err()
		}
	}
}

// Unlock releases a lock, unless it has expired.
func (s *storage) Unlock(ctx context.Context, name string) error {
	held, _ := s.held.LoadAndDelete(name)
	revision, _ := held.(durable.Revision)
	key := locksPrefix + name
	_, err := s.apply(ctx, durable.Write{Key: key, Delete: true}, durable.Condition{Key: key, Revision: revision})
	return err
}
