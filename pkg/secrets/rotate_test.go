package secrets

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/tokens"
)

func TestAReplacedKeyOpensNothing(t *testing.T) {
	o := nodeOf(t)
	o.Ring = func() tokens.Ring { return tokens.Ring{Current: "old", Next: "new"} }
	leader, writer, reader := open(t, o), open(t, elsewhere(t, o, "")), open(t, elsewhere(t, o, ""))
	const sandbox, late = "sandboxes/shop/s", "functions/late"
	put(t, leader, function, password)
	put(t, leader, sandbox, password)
	former := leader.keys.Load()

	require.NoError(t, leader.ReplaceKey(t.Context(), "new"))
	require.Equal(t, password, get(t, open(t, elsewhere(t, o, "")), function), "before it is encrypted again")
	require.NoError(t, leader.Reencrypt(t.Context()))
	put(t, writer, late, password) // this node has not heard of the new key
	for _, key := range []string{function, sandbox, late} {
		require.Equal(t, password, get(t, reader, key))
		_, opens := openWith(former.ciphers, &durable.Record{Key: key, Value: []byte(get(t, o.Records, key))})
		require.False(t, opens, key)
	}
	refused, err := writer.Apply(t.Context(), durable.Txn{If: []durable.Condition{{Key: late}}, Do: []durable.Write{{Key: late}}})
	require.NoError(t, err)
	require.Len(t, refused.Current, 1, "the caller sees only its own conditions")

	o.Ring = nil
	require.ErrorIs(t, New(elsewhere(t, o, "old")).Open(t.Context()), errToken)
}
