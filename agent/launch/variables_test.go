package launch

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestVariablesAreExpandedOnlyOnRequest(t *testing.T) {
	node := map[string]string{"PATH": "/bin"}
	wanted := map[string]string{"PATH": "${PATH}:$ROOT", "ROOT": "/opt", "UNSET": "${NO}|$NO|${no}", "YR_A": "$ROOT"}
	require.Equal(t, wanted, expandVariables(node, wanted))
	wanted[expandVariable] = "1"
	require.Equal(t,
		map[string]string{"PATH": "/bin:/opt", "ROOT": "/opt", "UNSET": "|$NO|${no}", "YR_A": "$ROOT", expandVariable: "1"},
		expandVariables(node, wanted))
}
