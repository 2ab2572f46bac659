package lineage_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/agent/lineage"
	"yr/pkg/yr"
)

func TestAGeneratorIsKeptWhileItRunsOrAnItemIsNeeded(t *testing.T) {
	o := newObjects()
	argument := o.put(100)
	c := o.calls.KeepGenerator(lineage.Ended{ID: yr.NewID(), Arguments: argument[:], Runs: 1})
	o.LetGo(argument)
	for range 5000 {
		item := o.put(large)
		o.calls.AddItem(c, item)
		o.LetGo(item)
	}
	require.LessOrEqual(t, len(c.Items()), 1024, "released items do not pile up")

	item := o.put(large)
	o.calls.AddItem(c, item)
	derived := o.ends("reader", large, item)
	o.LetGo(item)
	o.calls.GeneratorEnded(c)
	require.Same(t, c, o.calls.Maker(item))
	o.LetGo(derived)
	require.Nil(t, o.calls.Maker(item))
	require.Empty(t, o.references)
}

func TestASharedArgumentCountsOnceAgainstTheBudget(t *testing.T) {
	o := newObjects()
	shared := o.put(lineage.MaxArgument)
	first := o.ends("first", large, shared)
	for range 2 * lineage.Budget / lineage.MaxArgument {
		o.ends("later", large, shared)
	}
	require.NotNil(t, o.calls.Maker(first))
}
