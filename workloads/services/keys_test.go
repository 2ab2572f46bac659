package services

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAFullTableDropsTheKeyThatWasUnusedTheLongest(t *testing.T) {
	var table keyTable
	in, now := new(instance), time.Now()
	for i := range MaxAffinityKeys {
		table.end(table.begin(strconv.Itoa(i), in, now), now)
	}
	table.begin("0", in, now)
	running := table.begin("new", in, now)
	require.Equal(t, []*instance{in, nil, in}, []*instance{table.lookup("0"), table.lookup("1"), table.lookup("new")})
	table.forget(in)
	table.end(running, now)
	require.Zero(t, len(table.entries)+table.byUse.Len())
}

func TestAKeyDoesNotExpireDuringItsRequest(t *testing.T) {
	var table keyTable
	in, now := new(instance), time.Now()
	table.begin("connected", in, now)
	table.end(table.begin("gone", in, now), now)
	table.expire(now.Add(time.Hour), time.Hour)
	require.Equal(t, []*instance{in, nil}, []*instance{table.lookup("connected"), table.lookup("gone")})
}
