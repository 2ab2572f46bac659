package tokens

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/yr"
)

// cable is a node's way to the records. When it is cut, reads fail and watches fall silent.
type cable struct {
	durable.Store
	cut   atomic.Bool
	reads atomic.Int64
}

var errCut = errors.New("no leader")

func (c *cable) Get(ctx context.Context, key string) (durable.Record, bool, error) {
	if c.reads.Add(1); c.cut.Load() {
		return durable.Record{}, false, errCut
	}
	return c.Store.Get(ctx, key)
}

func (c *cable) Range(ctx context.Context, from, to string, limit int) (durable.Page, error) {
	if c.cut.Load() {
		return durable.Page{}, errCut
	}
	return c.Store.Range(ctx, from, to, limit)
}

func (c *cable) Watch(ctx context.Context, prefix string, after durable.Revision) (<-chan durable.Changes, error) {
	in, err := c.Store.Watch(ctx, prefix, after)
	out := make(chan durable.Changes, 100)
	go func() {
		defer close(out)
		for step := range in {
			if !c.cut.Load() {
				out <- step
			}
		}
	}()
	return out, err
}

func open(t testing.TB, records durable.Store, trust time.Duration) *Store {
	s := New(Options{Records: records, Secret: "the cluster's", Trust: trust})
	require.NoError(t, s.Open(t.Context()))
	t.Cleanup(func() { require.NoError(t, s.Close(context.Background())) })
	return s
}

func issue(t testing.TB, s *Store, ttl int64) (Issued, *Grant) {
	issued, err := s.Create(t.Context(), Request{Tenant: "shop", Role: User, TTL: &ttl})
	require.NoError(t, err)
	grant, err := s.Verify(t.Context(), issued.Text)
	require.NoError(t, err)
	return issued, grant
}

func TestRequests(t *testing.T) {
	now, week := time.Unix(1000, 0), int64(MaxTTL/time.Second)
	for ttl, want := range map[*int64]time.Time{nil: now.Add(DefaultTTL), new(int64(0)): {}, new(week): now.Add(MaxTTL)} {
		token, err := Request{Tenant: "shop", Role: Viewer, TTL: ttl}.token("id", now)
		require.NoError(t, err)
		require.True(t, want.Equal(token.Expires), token)
	}
	for says, r := range map[string]Request{
		"not a tenant's name": {Tenant: "a/b", Role: User},
		`"" is not a tenant`:  {Role: User},
		"not a role":          {Tenant: "a", Role: Admin},
		"at most 604800 s":    {Tenant: "a", Role: User, TTL: new(week + 1)},
		"is -1 s":             {Tenant: "a", Role: User, TTL: new(int64(-1))},
		"128 characters":      {Tenant: "a", Role: User, Name: strings.Repeat("x", MaxName+1)},
	} {
		_, err := r.token("id", now)
		require.ErrorIs(t, err, yr.ParamInvalid)
		require.ErrorContains(t, err, says)
	}
}

func TestATokenIsAJWTThatOnlyThisClusterAccepts(t *testing.T) {
	records := memory(t)
	s := open(t, records, 0)
	issued, _ := issue(t, s, 60)
	require.Equal(t, yr.Tenant("shop"), TenantOf(issued.Text))
	parts := strings.Split(issued.Text, ".")
	payload, _ := base64.RawURLEncoding.DecodeString(parts[1])
	require.JSONEq(t, fmt.Sprintf(`{"sub":"shop","tenant_id":"shop","roles":["user"],"jti":%q,"iat":%d,"exp":%d}`, issued.ID, issued.Created.Unix(), issued.Expires.Unix()), string(payload))
	for r := range durable.All(t.Context(), records, "") {
		require.NotContains(t, string(r.Value), parts[2])
	}

	promoted := base64.RawURLEncoding.EncodeToString([]byte(strings.Replace(string(payload), "user", "developer", 1)))
	unsigned, _ := jwt.NewWithClaims(jwt.SigningMethodNone, jwt.MapClaims{"jti": issued.ID}).SignedString(jwt.UnsafeAllowNoneSignatureType)
	for _, text := range []string{"", parts[0] + "." + promoted + "." + parts[2], parts[0] + "." + parts[1] + ".", unsigned, issued.sign([]byte("another cluster's"), "")} {
		_, err := s.Verify(t.Context(), text)
		require.ErrorContains(t, err, "not issued by this cluster", text)
	}
}

func TestTokensEndOnEveryNode(t *testing.T) {
	records := memory(t)
	way := &cable{Store: records}
	here, there := open(t, records, 0), open(t, way, 0)
	lasting, _ := issue(t, here, 0)
	grant, err := there.Verify(t.Context(), lasting.Text)
	require.NoError(t, err, "at once")
	before := way.reads.Load()
	_, err = there.Verify(t.Context(), lasting.Text)
	require.NoError(t, err)
	require.Equal(t, before, way.reads.Load(), "a known token costs no round trip")

	_, err = here.Revoke(t.Context(), lasting.ID)
	require.NoError(t, err)
	<-grant.Life.Done()
	require.ErrorContains(t, context.Cause(grant.Life), "was revoked")
	short, grant := issue(t, there, 2)
	<-grant.Life.Done()
	for _, s := range []*Store{here, there, open(t, records, 0)} {
		_, err = s.Verify(t.Context(), lasting.Text)
		require.ErrorContains(t, err, "was revoked")
		_, err = s.Verify(t.Context(), short.Text)
		require.ErrorContains(t, err, "expired at")
	}
	list, err := here.List(t.Context())
	require.NoError(t, err)
	require.Empty(t, list)
	_, err = here.Revoke(t.Context(), lasting.ID)
	require.ErrorIs(t, err, yr.ObjectNotFound)
}

func TestANodeThatIsCutOffStopsAcceptingTokens(t *testing.T) {
	records := memory(t)
	way := &cable{Store: records}
	here, there := open(t, records, 0), open(t, way, time.Second)
	kept, grant := issue(t, there, 0)
	gone, _ := issue(t, there, 0)
	way.cut.Store(true)
	_, err := here.Revoke(t.Context(), gone.ID)
	require.NoError(t, err)
	<-grant.Life.Done()
	_, err = there.Verify(t.Context(), kept.Text)
	require.ErrorIs(t, err, yr.Communication)

	way.cut.Store(false)
	_, err = there.Verify(t.Context(), kept.Text)
	require.NoError(t, err)
	_, err = there.Verify(t.Context(), gone.Text)
	require.ErrorContains(t, err, "was revoked")
}

func TestTheNumberOfTokensIsBounded(t *testing.T) {
	s := New(Options{Records: memory(t), Secret: "x"})
	for n := range MaxTokens {
		s.byID[fmt.Sprint(n)] = &Grant{Life: t.Context()}
	}
	_, err := s.Create(t.Context(), Request{Tenant: "a", Role: User})
	require.ErrorIs(t, err, yr.RateLimited)
}

func BenchmarkVerify(b *testing.B) {
	s := open(b, memory(b), 0)
	issued, _ := issue(b, s, 3600)
	for b.Loop() {
		_, _ = s.Verify(b.Context(), issued.Text)
	}
}

func memory(t testing.TB) *engine.Memory {
	records := engine.NewMemory()
	require.NoError(t, records.Open(t.Context()))
	t.Cleanup(func() { require.NoError(t, records.Close(context.Background())) })
	return records
}
