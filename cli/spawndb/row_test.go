package spawndb

import (
	"encoding/hex"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/workloads/actors"
)

// Erlang's crypto module has made this value in Cloak's layout, from the bytes "\n\x05hello".
const (
	erlangKey   = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
	erlangValue = "010A4145532E47434D2E5631E42AF3179B3BCED91E3F580B62A32D4B123CA1B2E7607D9A526AB24DD99B821F3BB233F84532FF"
)

func TestRows(t *testing.T) {
	key, err := ParseKey(erlangKey + "\n")
	require.NoError(t, err)
	otherKey, err := ParseKey("B" + erlangKey[1:])
	require.NoError(t, err)
	data, _ := hex.DecodeString(erlangValue)
	good := Row{Actor: yr.Actor{System: "s", Name: "ada"}, key: key, dataType: "t", tags: []byte(`{"a": "b"}`), data: data}

	state, err := good.State()
	require.NoError(t, err)
	want := yr.ImportedState{Actor: good.Actor, Type: "t", Data: []byte("\n\x05hello"), Tags: map[string]string{"a": "b"}}
	require.Equal(t, want, state)

	state, err = Row{Actor: good.Actor, dataType: "t"}.State()
	require.NoError(t, err, "an empty message may be NULL")
	require.Empty(t, state.Data)

	for name, row := range map[string]struct {
		change func(*Row)
		want   string
	}{
		"another key":    {func(r *Row) { r.key = otherKey }, "does not decrypt it"},
		"a flipped bit":  {func(r *Row) { r.data[len(data)-1] ^= 1 }, "does not decrypt it"},
		"a cut header":   {func(r *Row) { r.data = data[:len(header)+nonceBytes] }, "data is damaged"},
		"another cipher": {func(r *Row) { copy(r.data[2:], "AES.CTR") }, "format AES.GCM.V1"},
		"no type":        {func(r *Row) { r.dataType = "" }, "data_type is empty"},
		"bad tags":       {func(r *Row) { r.tags = []byte(`{"a": 1}`) }, "tags is no JSON object"},
		"a bad name":     {func(r *Row) { r.Actor.Name = "\xff" }, "not in UTF-8"},
	} {
		bad := good
		bad.data = slices.Clone(data)
		row.change(&bad)
		_, err := bad.State()
		require.ErrorContains(t, err, row.want, name)
	}
	require.Equal(t, actors.MaxValue, maxState)
}

func TestBadVariablesAreNamedWithoutSecrets(t *testing.T) {
	const hidden = "abcd"
	for name, value := range map[string]string{
		"PROXY_DATABASE_TYPE": "native", "PROXY_DATABASE_PORT": "x", "PROXY_DATABASE_HOST": "a b", KeyVariable: hidden,
	} {
		variables := map[string]string{"PROXY_DATABASE_TYPE": "postgres", "PROXY_DATABASE_SECRET": hidden, KeyVariable: erlangKey}
		variables[name] = value
		_, err := New(func(name string) string { return variables[name] })
		require.ErrorIs(t, err, yr.ParamInvalid, name)
		require.ErrorContains(t, err, name)
		require.NotContains(t, err.Error(), hidden)
	}
}
