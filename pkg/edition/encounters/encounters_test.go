package encounters

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"yr/pkg/durable/engine"
	"yr/pkg/edition"
	"yr/pkg/yr"
)

func TestEncountersAreMergedBoundedAndForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records := engine.NewMemory()
		require.NoError(t, records.Open(t.Context()))
		defer func() { require.NoError(t, records.Close(t.Context())) }()
		nodes := []*Recorder{New(records, zerolog.Nop()), New(records, zerolog.Nop())}
		for _, node := range nodes {
			require.NoError(t, node.Open(t.Context()))
			defer func() { require.NoError(t, node.Close(t.Context())) }()
		}
		report := func(tenant yr.Tenant, program string, rule edition.Rule) {
			for _, node := range nodes {
				node.Report(edition.Encounter{Tenant: tenant, Program: program, Rule: rule})
			}
			synctest.Wait()
		}
		programs := func(tenant yr.Tenant) (names []string) {
			list, err := List(t.Context(), records, tenant)
			require.NoError(t, err)
			for _, met := range list {
				names = append(names, met.Program)
			}
			return names
		}

		report("red", "first", edition.ExactValues)
		report("red", "second", edition.ExactValues)
		report("red", "first", edition.ExactValues)
		report("red", "third", "no-such-rule")
		report("reddish", "other", edition.ExactValues)
		require.Equal(t, []string{"second", "first"}, programs("red"))
		require.Equal(t, []string{"second", "first", "other"}, programs(""))

		<-time.After(29 * 24 * time.Hour)
		report("red", "first", edition.ExactValues)
		require.Equal(t, []string{"first", "second"}, programs("red"))
		<-time.After(2 * 24 * time.Hour)
		require.Equal(t, []string{"first"}, programs(""))

		for i := range 201 {
			report("blue", strconv.Itoa(i), edition.OptionsCopy)
		}
		require.Len(t, programs("blue"), 200)
		require.NotContains(t, programs("blue"), "0")
		require.Equal(t, []string{"first"}, programs("red"))
	})
}
