package tokens

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	recordsPrefix = "tokens/valid/"  // ID: a stored token as JSON
	changedKey    = "tokens/changed" // written with every change, so that one read shows whether a cache is current

	// DefaultTrust is how long a node relies on its cache when it cannot reach the records.
	DefaultTrust = time.Minute

	recordsTimeout = 5 * time.Second // limits one request to the records
)

// Options configure a Store.
type Options struct {
	Records durable.Store
	Secret  string        // the cluster's token
	Ring    RingSource    // nil: Secret is never replaced
	Trust   time.Duration // 0: DefaultTrust
}

// Store keeps a node's cache of the valid tokens. It is safe for concurrent use.
type Store struct {
	opt     Options
	signers sync.Map // a signer for each of the cluster's tokens
	stop    context.CancelFunc
	running sync.WaitGroup

	mu      sync.RWMutex
	byID    map[string]*Grant
	byText  map[[sha256.Size]byte]*Grant // by digest, so that the time of a lookup reveals nothing
	at      durable.Revision             // the revision that the cache has reached
	current bool                         // the cache was loaded, and confirmed within Trust
}

// New makes a closed Store.
func New(o Options) *Store {
	o.Trust, o.Ring = cmp.Or(o.Trust, DefaultTrust), o.Ring.Or(o.Secret)
	return &Store{
		opt: o, byID: map[string]*Grant{}, byText: map[[sha256.Size]byte]*Grant{},
	}
}

// Open starts following the records. It does not wait for them.
func (s *Store) Open(context.Context) error {
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.running.Go(func() { s.follow(ctx) })
	return nil
}

// Close stops following the records, and ends all grants.
func (s *Store) Close(context.Context) error {
	if s.stop != nil {
		s.stop()
	}
	s.running.Wait()
	s.invalidateAll(yr.E("authorize", yr.Finalized, "the node is shutting down"))
	return nil
}

// Create issues a token. This node accepts it when Create returns.
func (s *Store) Create(ctx context.Context, r Request) (Issued, error) {
	const op = "create a token"
	t, err := r.token("tok-"+strings.ToLower(rand.Text()[:16]), time.Now())
	switch {
	case err != nil:
		return Issued{}, err
	case s.opt.Secret == "":
		return Issued{}, yr.E(op, yr.ParamInvalid, "this cluster has no token of its own to sign with; start it with --token")
	case len(s.Grants()) >= MaxTokens:
		return Issued{}, yr.E(op, yr.RateLimited, "the cluster has %d valid tokens, which is the limit; revoke some with `yr token revoke`", MaxTokens)
	}
	write := durable.Write{Key: recordsPrefix + t.ID}
	record := stored{t, Fingerprint(s.opt.Ring().Current)}
	text, _ := s.textOf(record)
	write.Value, _ = json.Marshal(record)
	if !t.Expires.IsZero() {
		write.TTL = time.Until(t.Expires) + time.Minute // clocks differ, and an expired token must not look revoked
	}
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	if _, err := s.opt.Records.Apply(ctx, durable.Txn{Do: []durable.Write{write, {Key: changedKey}}}); err != nil {
		return Issued{}, unreachable(op, err)
	}
	return Issued{t, text}, nil
}

// Revoke invalidates a token on this node before it returns. Other nodes follow when their watch delivers the change.
func (s *Store) Revoke(ctx context.Context, id string) (t Token, _ error) {
	const op = "revoke a token"
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordsTimeout) // the request may be made with this very token
	defer cancel()
	record, found, err := s.opt.Records.Get(ctx, recordsPrefix+id[:min(len(id), MaxName)])
	switch {
	case err != nil:
		return t, unreachable(op, err)
	case !found:
		return t, yr.E(op, yr.ObjectNotFound, "there is no valid token with the ID %.24q; `yr token list` shows them", id)
	}
	done, err := s.opt.Records.Apply(ctx, durable.Txn{Do: []durable.Write{{Key: record.Key, Delete: true}, {Key: changedKey}}})
	if err != nil {
		return t, unreachable(op, err)
	}
	for waiting := true; waiting && !s.reached(done.Revision); { // otherwise a delayed watch event could restore the token
		waiting = retry.Sleep(ctx, time.Millisecond)
	}
	s.mu.Lock()
	s.invalidate(id, revoked(id))
	s.mu.Unlock()
	return t, json.Unmarshal(record.Value, &t)
}

// List reads the valid tokens from the records, the newest first.
func (s *Store) List(ctx context.Context) ([]Token, error) {
	all, _, err := s.read(ctx)
	if err != nil {
		return nil, unreachable("list tokens", err)
	}
	now := time.Now()
	var list []Token
	for _, t := range all {
		if _, ok := s.textOf(t); ok {
			list = append(list, t.Token)
		}
	}
	slices.SortFunc(list, func(a, b Token) int { return cmp.Or(b.Created.Compare(a.Created), cmp.Compare(a.ID, b.ID)) })
	return slices.DeleteFunc(list, func(t Token) bool { return !t.Expires.IsZero() && !now.Before(t.Expires) }), nil
}

// Grants returns the tokens that this node accepts now.
func (s *Store) Grants() []*Grant {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(s.byID)), func(g *Grant) bool { return !g.valid() })
}

// Verify returns the grant of a valid token. A nil Store rejects all tokens.
//
// hot: once per request with a tenant's token. It reads the records only for a correctly signed token that is not cached.
func (s *Store) Verify(ctx context.Context, text string) (*Grant, error) {
	if s == nil || s.opt.Secret == "" {
		return nil, errForeign
	}
	digest := sha256.Sum256([]byte(text))
	if g := s.find(digest); g != nil {
		return g, nil
	}
	var c claims
	_, err := jwt.ParseWithClaims(text, &c, s.verificationKeys, jwt.WithValidMethods([]string{"HS256"}), jwt.WithStrictDecoding())
	switch {
	case errors.Is(err, jwt.ErrTokenExpired):
		return nil, expired(c.ID, c.ExpiresAt.Time)
	case err != nil:
		return nil, errForeign
	}
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	for { // the token was revoked, or will be cached soon
		_, found, err := s.opt.Records.Get(ctx, recordsPrefix+c.ID)
		switch {
		case err != nil:
			return nil, unreachable("check the token", err)
		case !found:
			return nil, revoked(c.ID)
		}
		if g := s.find(digest); g != nil {
			return g, nil
		}
		if !retry.Sleep(ctx, 20*time.Millisecond) {
			return nil, unreachable("check the token", ctx.Err())
		}
	}
}

var errForeign = yr.E("authorize", yr.Unauthorized, "the token was not issued by this cluster, or was changed; get one with `yr token create`")

func unreachable(op string, err error) error {
	return yr.E(op, yr.Communication, "this node cannot reach a majority of the masters (%v); see `yr masters list` and try again", err)
}

func (s *Store) find(digest [sha256.Size]byte) *Grant {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if g := s.byText[digest]; g != nil && g.valid() {
		return g
	}
	return nil
}

func (s *Store) reached(at durable.Revision) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.at >= at
}
