package yr_test

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

const nodeStates = "starting joining ready cordoned keyless draining drained stalled unreachable lost left"

func TestTheQuestionsAboutANode(t *testing.T) {
	for trueOf, question := range map[string]func(yr.NodeState) bool{
		"starting joining ready cordoned keyless draining drained stalled unreachable": yr.NodeState.IsMember,
		"starting joining ready cordoned keyless draining drained stalled":             yr.NodeState.IsReachable,

		"lost left":                yr.NodeState.HasEnded,
		"stalled unreachable lost": yr.NodeState.HasFailed,
		"ready":                    yr.NodeState.AcceptsWork,
		"ready cordoned":           yr.NodeState.KeepsWork,
		"keyless draining":         yr.NodeState.YieldsKeys,
	} {
		var got []string
		for name := range strings.FieldsSeq(nodeStates) {
			if question(yr.NodeStateNamed(name)) {
				got = append(got, name)
			}
		}
		require.Equal(t, strings.Fields(trueOf), got)
		require.False(t, question(yr.NodeState{}), trueOf)
	}
}

func TestANodesStateIsItsNameInJSON(t *testing.T) {
	for name := range strings.FieldsSeq(nodeStates + " of-a-newer-version") {
		var view yr.NodeView
		field := `"state":` + strconv.Quote(name)
		require.NoError(t, json.Unmarshal([]byte("{"+field+"}"), &view))
		text, err := json.Marshal(view)
		require.NoError(t, err)
		require.Contains(t, string(text), field)
	}
}
