package secrets

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/yr"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const function, password = "functions/f", "hunter2"

// nodeOf gives the options of the first node of a new cluster.
func nodeOf(t *testing.T) Options {
	records := engine.NewMemory()
	require.NoError(t, records.Open(t.Context()))
	t.Cleanup(func() { require.NoError(t, records.Close(context.Background())) })
	return elsewhere(t, Options{Records: records}, "token")
}

// elsewhere gives the options of a node with the same records and a new data directory.
func elsewhere(t *testing.T, o Options, token string) Options {
	o.KeyFile, o.Token = filepath.Join(t.TempDir(), "key"), token
	return o
}

// open returns a Store that does nothing in the background.
func open(t *testing.T, o Options) *Store {
	s := New(o)
	require.NoError(t, s.Open(t.Context()))
	require.NoError(t, s.Close(t.Context()))
	require.NoError(t, s.Settle(t.Context()))
	return s
}

func put(t *testing.T, s durable.Store, key, value string) {
	_, err := durable.Put(t.Context(), s, key, []byte(value))
	require.NoError(t, err)
}

func get(t *testing.T, s durable.Store, key string) string {
	r, _, err := s.Get(t.Context(), key)
	require.NoError(t, err)
	return string(r.Value)
}

func TestEveryWayOfReadingDecrypts(t *testing.T) {
	s := open(t, nodeOf(t))
	changes, err := s.Watch(t.Context(), "functions/", 0)
	require.NoError(t, err)
	put(t, s, function, password)
	require.NotContains(t, get(t, s.Store, function), password)
	require.Equal(t, password, get(t, s, function))
	page, err := s.Range(t.Context(), function, "", 1)
	require.NoError(t, err)
	refused, err := s.Apply(t.Context(), durable.Txn{If: []durable.Condition{{Key: function}}})
	require.NoError(t, err)
	step := <-changes
	for len(step.Events) == 0 && step.Err == nil {
		step = <-changes
	}
	for _, r := range []durable.Record{page.Records[0], refused.Current[0], step.Events[0].Record} {
		require.Equal(t, password, string(r.Value))
	}

	put(t, s.Store, "functions/other", get(t, s.Store, function))
	_, _, err = s.Get(t.Context(), "functions/other")
	require.ErrorIs(t, err, yr.Deserialization, "a value belongs to its key")
}

func TestAPlainRecordIsEncryptedAndKeepsItsLease(t *testing.T) {
	o := nodeOf(t)
	a := New(o)
	lease, err := a.Grant(t.Context(), time.Hour)
	require.NoError(t, err)
	_, err = o.Records.Apply(t.Context(), durable.Txn{Do: []durable.Write{{Key: function, Value: []byte(password), Lease: lease}}})
	require.NoError(t, err)
	require.Equal(t, password, get(t, o.Records, function))

	open(t, elsewhere(t, o, o.Token))
	require.NotContains(t, get(t, o.Records, function), password)
	require.Equal(t, password, get(t, a, function))
	require.NoError(t, a.Revoke(t.Context(), lease))
	require.Empty(t, get(t, a, function))
}

func TestAnotherToken(t *testing.T) {
	o := nodeOf(t)
	open(t, o)
	o = elsewhere(t, o, "any, while nothing is encrypted")
	s := open(t, o)
	put(t, s, function, password)
	put(t, s, "programs/p", "plain")

	before := elsewhere(t, o, o.Token)
	o.Token = "changed on the same data directory"
	require.Equal(t, password, get(t, open(t, o), function))
	require.Equal(t, password, get(t, open(t, elsewhere(t, o, o.Token)), function))
	require.ErrorIs(t, New(before).Open(t.Context()), errToken)

	before.Discard = true
	s = open(t, before)
	require.Empty(t, get(t, s, function))
	require.Equal(t, "plain", get(t, s, "programs/p"))
}
