package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/cluster"
	"yr/pkg/cluster/inprocess"
	"yr/pkg/yr"
)

var firstDay = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func anyName(yr.Node) bool { return true }

func comeAndGo(t *testing.T, nodes *cluster.Nodes, name string) cluster.NodeRecord {
	r, err := nodes.Register(t.Context(), node(name, "of "+name))
	require.NoError(t, err)
	_, err = nodes.Leave(t.Context(), r.ID, r.Incarnation)
	require.NoError(t, err)
	require.NoError(t, nodes.Forget(t.Context(), r.ID, r.Incarnation))
	return r
}

func sweepOn(t *testing.T, nodes *cluster.Nodes, day int) (tagsInUse int) {
	tagsInUse, err := nodes.Sweep(t.Context(), firstDay.AddDate(0, 0, day), anyName)
	require.NoError(t, err)
	return tagsInUse
}

func TestReplacedMachinesLeaveNothingInTheRegistry(t *testing.T) {
	onEvery(t, func(t *testing.T, kv cluster.KV) {
		nodes := openCluster(t, kv, "m").Nodes()
		_, err := nodes.Register(t.Context(), node("stays", "stays"))
		require.NoError(t, err)
		for i := range 70 { // more than one transaction takes
			comeAndGo(t, nodes, fmt.Sprint("machine/", i))
		}
		require.Equal(t, 71, sweepOn(t, nodes, 0))
		comeAndGo(t, nodes, "machine/0")
		require.Equal(t, 71, sweepOn(t, nodes, 2))
		require.Equal(t, 2, sweepOn(t, nodes, 3), "a return begins the time anew")
		require.Equal(t, 1, sweepOn(t, nodes, 5))
		left, _, err := kv.List(t.Context(), "/", "", cluster.MaxPage)
		require.NoError(t, err)
		require.Len(t, left, 6, "the leader, the highest incarnation, and four keys of the member")
	})
}

func TestAReusedTagAndNameFenceTheirFormerOwner(t *testing.T) {
	c := cluster.New(cluster.Options{Node: "m", KV: inprocess.New(), Random: same{}}) // only one tag is ever drawn
	require.NoError(t, c.Open(t.Context()))
	nodes := c.Nodes()
	former := comeAndGo(t, nodes, "a")
	sweepOn(t, nodes, 0)
	sweepOn(t, nodes, 3)

	next, err := nodes.Register(t.Context(), node("a", "another disk"))
	require.NoError(t, err)
	require.Equal(t, former.Tag, next.Tag)
	require.Greater(t, next.Incarnation, former.Incarnation)
	require.False(t, next.HasPredecessor())
	_, err = nodes.Leave(t.Context(), "a", former.Incarnation)
	require.ErrorIs(t, err, cluster.ErrFenced)
	former.ID = "b"
	_, err = nodes.Register(t.Context(), former)
	require.ErrorIs(t, err, cluster.ErrTagTaken)
}

func TestATagIsFreeOnlyWhenNoNameRefersToIt(t *testing.T) {
	const own, other, tag = `"ZZZaaaaaa00000000001"`, `"YYYaaaaaa00000000001"`, `"tag":[90,90,90]`
	for name, row := range map[string]struct {
		record              string
		keepsName, keepsTag bool
	}{
		"an instance":                  {record: `"instance":` + other + `,"claim":` + own},
		"an instance of an early node": {record: `"instance":` + own},
		"an instance that has moved":   {record: `"instance":` + own + `,"claim":` + other, keepsName: true},
		"a stream":                     {record: tag + `,"claim":` + other},
		"a durable stream":             {record: tag + `,"durable":true`, keepsName: true, keepsTag: true},
		"a replicated stream":          {record: tag + `,"durable":true,"replicated":` + own, keepsName: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := cluster.New(cluster.Options{Node: "m", KV: inprocess.New(), Random: same{}})
			require.NoError(t, c.Open(t.Context()))
			require.Equal(t, "ZZZ", comeAndGo(t, c.Nodes(), "a").Tag.String())
			_, _, err := c.Names().Claim(t.Context(), "$tenant", "", "n", []byte("{"+row.record+"}"))
			require.NoError(t, err)
			sweepOn(t, c.Nodes(), 0)
			require.Equal(t, row.keepsTag, sweepOn(t, c.Nodes(), 3) == 1)
			_, found, err := c.Names().Find(t.Context(), "$tenant", "", "n")
			require.NoError(t, err)
			require.Equal(t, row.keepsName, found)
		})
	}
}

// interruptedKV calls interrupt before one of its commits.
type interruptedKV struct {
	cluster.KV
	commitsLeft int
	interrupt   func() error
}

func (k *interruptedKV) Commit(ctx context.Context, c []cluster.Condition, w []cluster.Write) (cluster.Outcome, error) {
	if k.commitsLeft--; k.commitsLeft == 0 {
		if err := k.interrupt(); err != nil {
			return cluster.Outcome{}, err
		}
	}
	return k.KV.Commit(ctx, c, w)
}

func TestANodeMayReturnAtEachStepOfASweep(t *testing.T) {
	for _, crash := range []error{nil, errors.New("the leader has crashed")} {
		for step := 1; step <= 3; step++ {
			kv := &interruptedKV{KV: inprocess.New()}
			nodes := openCluster(t, kv, "m").Nodes()
			comeAndGo(t, nodes, "a")
			comeAndGo(t, nodes, "b")
			sweepOn(t, nodes, 0)
			var back cluster.NodeRecord
			kv.commitsLeft, kv.interrupt = step, func() (err error) {
				back, err = nodes.Register(t.Context(), node("a", "of a"))
				require.NoError(t, err)
				return crash
			}
			_, err := nodes.Sweep(t.Context(), firstDay.Add(cluster.ReleaseAfter), anyName)
			require.ErrorIs(t, err, crash)

			require.Equal(t, 1, sweepOn(t, nodes, 9))
			owner, err := nodes.TagOwner(t.Context(), yr.Tag(back.Tag))
			require.NoError(t, err)
			require.Equal(t, "of a", owner)
			require.EqualValues(t, 2, back.Incarnation)
			require.EqualValues(t, 2, comeAndGo(t, nodes, "b").Incarnation)
		}
	}
}
