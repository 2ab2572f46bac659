package actors

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestActorsOfClassesAvoidSpareNodes(t *testing.T) {
	for name, row := range map[string]struct {
		other member
		want  map[yr.Node]bool
	}{
		"the other node stays":      {member{Version: spareVersion}, map[yr.Node]bool{"other": true}},
		"the other node is drained": {member{Version: spareVersion, Draining: true}, map[yr.Node]bool{"spare": true}},
		"the other node is old":     {member{Version: 1}, map[yr.Node]bool{"spare": true, "other": true}},
	} {
		row.other.Node = "other"
		spare, chosen := member{Node: "spare", Spare: true, Version: spareVersion}, map[yr.Node]bool{}
		c := catalog{nodes: map[yr.Node]*member{"spare": &spare, "other": &row.other}}
		for i := range 50 {
			chosen[c.chooseForClass(yr.Actor{System: "s", Name: strconv.Itoa(i)}).Node] = true
		}
		require.Equal(t, row.want, chosen, name)
	}
}
