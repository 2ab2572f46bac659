package cli

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

const hostile = "é\x1b[2J\u009b\u202e\nx"

func TestArgumentsOfEveryTypeAreEscaped(t *testing.T) {
	const line = `é\u001b[2J\u009b\u202e`
	for want, arg := range map[string]any{
		line + `\nx`:        yr.Tenant(hostile),
		"[" + line + `\nx]`: []error{errors.New(hostile)},
		line + "\n    x":    Message(hostile),
		line + "\nx":        Lines(hostile),
		"\ufffd2J":          "\x9b2J",
	} {
		require.Equal(t, want, sprintf("%v", arg))
	}
	require.Equal(t, "a  |  7|1.5", sprintf("%-*s|%3d|%.1f", 3, "a", uint8(7), 1.5))
}

func TestACellIsOneLineAndJSONKeepsItsValue(t *testing.T) {
	var table, encoded strings.Builder
	(&Output{Out: &table}).Table([]any{"NODE"}, [][]any{{yr.Node(hostile)}})
	require.Equal(t, "NODE\n"+`é\u001b[2J\u009b\u202e\nx`+"\n", table.String())

	require.NoError(t, (&Output{Out: &encoded, JSON: true}).Value(hostile, nil))
	require.NotContains(t, encoded.String(), "\u009b")
	var decoded string
	require.NoError(t, json.Unmarshal([]byte(encoded.String()), &decoded))
	require.Equal(t, hostile, decoded)
}
