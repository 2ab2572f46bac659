package ds

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestSlotsOfARange(t *testing.T) {
	for _, row := range []struct {
		text  string
		first int
		count int
	}{
		{"[0,4294967295]", 0, 4096},
		{"(1048575,2097151]", 1, 1},
		{"(4294967295,1048575]", 0, 1},
		{"(4193255423,2097151]", 3999, 99},
		{"from the future", 0, 0},
	} {
		t.Run(row.text, func(t *testing.T) {
			got := slotsIn(row.text)
			require.Len(t, got, row.count)
			if row.count > 0 {
				require.Equal(t, row.first, got[0])
				require.Equal(t, (row.first+row.count-1)%yr.Slots, got[row.count-1])
			}
		})
	}
}

func TestWorkersAndRoutes(t *testing.T) {
	v := yr.DataView{Version: 9, Workers: []yr.DataWorkerView{
		{Node: "b", Address: "b:1", Health: "DRAINING", State: "LEAVING", Ranges: []string{"(4294967295,2147483647]"}},
		{Node: "a", Address: "a:1", Health: "HEALTHY", State: "ACTIVE", Ranges: []string{"(2147483647,4294967295]"}},
	}}
	nodes := []yr.NodeView{{ID: "b", Address: "b:1", State: yr.NodeLost}, {ID: "a", Address: "a:1", State: yr.NodeReady}, {ID: "d", Address: "d:1", State: yr.NodeLost}}
	require.Equal(t, []nodeView{
		{"a:1", "HEALTHY", "ACTIVE", []string{"(2147483647,4294967295]"}},
		{"b:1", "DRAINING", "LEAVING", []string{"(4294967295,2147483647]"}},
		{"d:1", "UNHEALTHY", "FAILED", []string{}},
	}, workers(v, nodes))

	var of [2][]string // keys by which half of the ring they are in
	for _, key := range strings.Split("abcdefgh", "") {
		half := int(yr.SlotOf("", []byte(key)) / 2048)
		of[half] = append(of[half], key)
	}
	low, high := of[0], of[1]
	require.NotEmpty(t, low)
	require.NotEmpty(t, high)
	require.Equal(t, []route{
		{"a:1", []string{high[0], high[0]}, "HEALTHY"},
		{"b:1", []string{low[0]}, "DRAINING"},
	}, routes(v, []string{high[0], low[0], high[0]}), "in the order given, with what is repeated")
	v.Workers = v.Workers[:1]
	require.Equal(t, []route{{"", high[:1], "RECOVERING"}}, routes(v, high[:1]), "nobody decides about them at the moment")
}

func TestAQueryAnswersWithOneObjectInAnyCase(t *testing.T) {
	for _, row := range []struct {
		name   string
		q      Query
		status string
		says   string
	}{
		{"both backends", Query{Etcd: "a:1", Coordinator: "b:1", Cluster: "c"}, "Invalid parameter", "exactly one of"},
		{"no backend", Query{}, "Invalid parameter", "exactly one of"},
		{"no keys", Query{Coordinator: "b:1", Routes: true}, "Invalid parameter", "0 keys"},
		{"a long key", Query{Coordinator: "b:1", Routes: true, Keys: []string{strings.Repeat("x", 1<<20+1)}}, "Invalid parameter", "a key has 1 to 1048576 bytes"},
		{"nobody there", Query{Coordinator: "127.0.0.1:1"}, "RPC unavailable", "127.0.0.1:1"},
	} {
		t.Run(row.name, func(t *testing.T) {
			var out bytes.Buffer
			require.False(t, row.q.Run(context.Background(), &out))
			text := out.String()
			require.True(t, strings.HasPrefix(text, "{\n  \"schema_version\": \"1.0\",\n  \"cluster_name\": \""+row.q.Cluster+"\",\n  \"status\": \""+row.status+"\",\n  \"error\": \""), text)
			require.True(t, strings.HasSuffix(text, "\"\n}\n"), text)
			require.Contains(t, text, row.says)
		})
	}
}
