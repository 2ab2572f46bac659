package encounters

import (
	"encoding/json"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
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

		daysAgo := func(program string, days int) edition.Encounter {
			last := time.Now().AddDate(0, 0, -days)
			return edition.Encounter{Tenant: "red", Program: program, Rule: edition.OptionsCopy, Last: last}
		}
		aged, err := json.Marshal([]edition.Encounter{daysAgo("kept", 28), daysAgo("again", 29), daysAgo("gone", 31)})
		require.NoError(t, err)
		_, err = durable.Put(t.Context(), records, "old-rules/red", aged)
		require.NoError(t, err)
		require.Equal(t, []string{"kept", "again"}, programs("red"))
		report("red", "again", edition.OptionsCopy)

		for i := range 201 {
			report("blue", strconv.Itoa(i), edition.OptionsCopy)
		}
		require.Len(t, programs("blue"), 200)
		require.NotContains(t, programs("blue"), "0")
		require.Equal(t, []string{"again", "kept"}, programs("red"))
	})
}
