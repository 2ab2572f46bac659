package records

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

func open(t *testing.T, tenant yr.Tenant) *Client {
	t.Helper()
	store := engine.NewMemory()
	require.NoError(t, store.Open(t.Context()))
	c := New(store, tenant)
	t.Cleanup(func() {
		c.Close()
		require.NoError(t, store.Close(t.Context()))
	})
	return c
}

// ask asks one question and waits for the answer.
func ask(t *testing.T, c *Client, m *wirepb.RecordAsk) *wirepb.RecordAnswer {
	t.Helper()
	answers := make(chan *wirepb.RecordAnswer, 1)
	require.NoError(t, c.Ask(m, func(a *wirepb.RecordAnswer) { answers <- a }))
	return <-answers
}

func put(key string, value []byte) *wirepb.RecordAsk {
	return &wirepb.RecordAsk{Ask: &wirepb.RecordAsk_Apply{Apply: &wirepb.RecordTxn{Writes: []*wirepb.RecordWrite{{Key: []byte(key), Value: value}}}}}
}

func watching(number uint32, after uint64) *wirepb.RecordAsk {
	return &wirepb.RecordAsk{Ask: &wirepb.RecordAsk_Watch{Watch: &wirepb.RecordWatch{Number: number, After: after}}}
}

func TestNewsFitIntoFrames(t *testing.T) {
	c := open(t, "shop")
	const writes = 100
	for i := range writes {
		require.Zero(t, ask(t, c, put(fmt.Sprint(i), make([]byte, 200<<10))).GetStatus().GetCode())
	}
	after, seen, answers := uint64(0), 0, 0
	for seen < writes {
		a := ask(t, c, watching(1, after))
		if answers == 1 { // as after a connection that broke with the answer
			again := ask(t, c, watching(1, after))
			require.Equal(t, string(a.GetRecords()[0].GetKey()), string(again.GetRecords()[0].GetKey()))
			a = again
		}
		size := 0
		for _, r := range a.GetRecords() {
			require.Equal(t, fmt.Sprint(seen), string(r.GetKey()))
			seen++
			size += len(r.GetValue())
		}
		require.Less(t, size, 2*responseBytes)
		after = a.GetRevision()
		answers++
	}
	require.Greater(t, answers, writes*(200<<10)/(2*responseBytes))
}

func TestQuestionsAreBounded(t *testing.T) {
	c := open(t, "shop")
	ended := make(chan *wirepb.RecordAnswer, MaxPending)
	for i := range MaxPending {
		require.NoError(t, c.Ask(watching(uint32(i+1), 0), func(a *wirepb.RecordAnswer) { ended <- a }))
	}
	require.ErrorIs(t, c.Ask(put("a", nil), nil), yr.RateLimited)
	require.NoError(t, c.Ask(&wirepb.RecordAsk{Ask: &wirepb.RecordAsk_Unwatch{Unwatch: 7}}, nil))
	require.EqualValues(t, yr.Interrupted, (<-ended).GetStatus().GetCode())
	require.Zero(t, ask(t, c, put("a", nil)).GetStatus().GetCode())
	c.Close()
	for range MaxPending - 1 {
		<-ended
	}
}

func TestLeasesAreTheirTenants(t *testing.T) {
	shop := open(t, "shop")
	other := New(shop.store, "other/shop")
	defer other.Close()
	lease := ask(t, shop, &wirepb.RecordAsk{Ask: &wirepb.RecordAsk_Grant{Grant: 60_000}}).GetLease()
	lock := put("lock", nil)
	lock.GetApply().Writes[0].Lease = lease
	renew := &wirepb.RecordAsk{Ask: &wirepb.RecordAsk_Renew{Renew: lease}}
	revoke := &wirepb.RecordAsk{Ask: &wirepb.RecordAsk_Revoke{Revoke: lease}}
	for _, question := range []*wirepb.RecordAsk{lock, renew} {
		require.EqualValues(t, yr.ObjectNotFound, ask(t, other, question).GetStatus().GetCode())
	}
	require.Zero(t, ask(t, other, revoke).GetStatus().GetCode(), "to end what has ended is no mistake")
	for _, question := range []*wirepb.RecordAsk{lock, renew, revoke, revoke} {
		require.Zero(t, ask(t, shop, question).GetStatus().GetCode())
	}
	_, left, err := shop.store.Get(t.Context(), shop.leaseOwnerKey(durable.Lease(lease)))
	require.NoError(t, err)
	require.False(t, left, "what says whose it was ends with the lease")
}
