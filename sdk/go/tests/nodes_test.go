package tests

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/sdk/go/yr"
	"yr/test/harness"
)

func TestAnInstanceOnAnotherNodeSurvivesACrashAndADrain(t *testing.T) {
	c := harness.StartComputer(t, 1, 1)
	here, there := c.Nodes[0], c.Nodes[1]
	ctx, client := open(t, yr.Options{Socket: here.Session.Socket})
	elsewhere := yr.Affinity{Tests: []yr.LabelTest{{Key: "NODE_ID", Values: []string{there.Name}}}}
	j := newJournal(t)
	counter, err := yr.Create2(ctx, client, NewCounter, j, 0, yr.InvokeOptions{RecoverRetryTimes: 1, Affinities: []yr.Affinity{elsewhere}})
	require.NoError(t, err)
	get(t, yr.Method1(counter, (*Counter).Save).Call(ctx, 0))
	add := yr.Method1(counter, (*Counter).Add)
	held, behind := yr.Method0(counter, (*Counter).Hold).Call(ctx), add.Call(ctx, 1)
	require.NoError(t, j.await(ctx, "started", 1))
	crash(t, there.Cluster)
	j.note("proceed")
	require.NoError(t, held.Wait(ctx))
	require.Equal(t, 1, get(t, behind))

	c.Whole()
	here.MustYr("drain", there.Name)
	require.Equal(t, 2, get(t, add.Call(ctx, 1)))
	require.Equal(t, []int{1, 2}, []int{j.count("started"), j.count("constructed")})
}
