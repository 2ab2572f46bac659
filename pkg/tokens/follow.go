package tokens

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// A node caches the tokens and watches the records. A broken watch may stay silent, so the node also confirms its
// cache several times within Trust. If that fails, the node drops the cache, because it may have missed a revocation.

func (s *Store) follow(ctx context.Context) {
	expiry := time.AfterFunc(s.opt.Trust, func() {
		s.invalidateAll(yr.E("authorize", yr.Communication, "this node has not reached the masters for %v, so it cannot tell whether the token was revoked", s.opt.Trust))
	})
	defer expiry.Stop()
	confirm := func() { expiry.Reset(s.opt.Trust) }
	for ok := true; ok; ok = retry.Sleep(ctx, 200*time.Millisecond) {
		if all, at, err := s.read(ctx); err == nil {
			confirm()
			signers := len(s.opt.Ring().All())
			s.replace(all, at)
			s.watch(ctx, at, signers, confirm)
		}
	}
}

// read returns all tokens as of a revision. The watch repeats the changes made while later pages were read.
func (s *Store) read(ctx context.Context) (all map[string]stored, at durable.Revision, _ error) {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	all = map[string]stored{}
	for from := recordsPrefix; ; {
		page, err := s.opt.Records.Range(ctx, from, durable.PrefixEnd(recordsPrefix), 0)
		if err != nil {
			return nil, 0, err
		}
		if at == 0 {
			at = page.Revision
		}
		for _, r := range page.Records {
			var t stored
			from = r.Key + "\x00"
			if json.Unmarshal(r.Value, &t) == nil {
				all[t.ID] = t
			}
		}
		if !page.More {
			return all, at, nil
		}
	}
}

// watch applies changes, and returns when the cache must be reloaded.
func (s *Store) watch(ctx context.Context, at durable.Revision, signers int, confirm func()) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	changes, err := s.opt.Records.Watch(ctx, recordsPrefix, at)
	if err != nil {
		return
	}
	probe := time.NewTicker(s.opt.Trust / 6)
	defer probe.Stop()
	for {
		select {
		case step, ok := <-changes:
			if !ok || step.Err != nil || !s.apply(step) {
				return
			}
			at = step.Revision
		case <-probe.C:
			if hasNewSigner := len(s.opt.Ring().All()) != signers; hasNewSigner || !s.isCurrent(ctx, at) {
				return
			}
			confirm()
		}
	}
}

func (s *Store) isCurrent(ctx context.Context, at durable.Revision) bool {
	s.mu.RLock()
	current, empty := s.current, len(s.byID) == 0
	s.mu.RUnlock()
	if !current || empty { // an empty cache has no token that could be revoked
		return current
	}
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	changed, _, err := s.opt.Records.Get(ctx, changedKey)
	return err == nil && changed.Revision <= at
}

func (s *Store) replace(all map[string]stored, at durable.Revision) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id := range s.byID {
		if _, ok := all[id]; !ok {
			s.invalidate(id, revoked(id))
		}
	}
	for _, t := range all {
		s.cache(t)
	}
	s.at, s.current = at, true
}

func (s *Store) apply(step durable.Changes) (current bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.at = step.Revision
	for _, e := range step.Events {
		var t stored
		if id := strings.TrimPrefix(e.Key, recordsPrefix); e.Deleted {
			s.invalidate(id, revoked(id))
		} else if s.current && json.Unmarshal(e.Value, &t) == nil {
			s.cache(t)
		}
	}
	return s.current
}

// cache adds a token to the cache. s.mu is held.
func (s *Store) cache(t stored) {
	text, ok := s.textOf(t)
	if known := s.byID[t.ID]; !ok || known != nil && known.Text == text {
		return
	}
	s.invalidate(t.ID, errForeign) // it was cached before this node knew the cluster's former tokens
	ctx, end := context.WithCancelCause(context.Background())
	g := &Grant{Issued: Issued{t.Token, text}, ProofKey: ProofKey(text), Life: ctx, end: end}
	if !t.Expires.IsZero() {
		var cancel context.CancelFunc
		g.Life, cancel = context.WithDeadlineCause(ctx, t.Expires, expired(t.ID, t.Expires))
		g.end = func(cause error) { end(cause); cancel() }
	}
	s.byID[t.ID], s.byText[sha256.Sum256([]byte(text))] = g, g
}

// invalidate ends a token's grant, and with it the requests and sessions that use it. s.mu is held.
func (s *Store) invalidate(id string, why error) {
	if g := s.byID[id]; g != nil {
		g.end(why)
		delete(s.byID, id)
		delete(s.byText, sha256.Sum256([]byte(g.Text)))
	}
}

func (s *Store) invalidateAll(why error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id := range s.byID {
		s.invalidate(id, why)
	}
	s.current = false
}
