package tasks

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAWaitThatBeganInTheFutureNamesTheClock(t *testing.T) {
	const now Time = 1_800_000_000_000_000
	ahead := now.Add(86400)
	for name, row := range map[string]struct {
		v     Invocation
		warns bool
	}{
		"a delay":                  {Invocation{Created: ahead, NotBefore: ahead.Add(5)}, true},
		"a retry":                  {Invocation{Created: now, NotBefore: ahead.Add(5), Attempts: []Attempt{{Outcome: Failed, Ended: ahead}}}, true},
		"a sleep":                  {Invocation{Created: now, NotBefore: ahead.Add(5), Attempts: []Attempt{{Outcome: Asleep, Ended: ahead}}}, true},
		"a sleep without an end":   {Invocation{Created: now, NotBefore: never, Attempts: []Attempt{{Outcome: Asleep, Ended: ahead}}}, false},
		"a long delay":             {Invocation{Created: now, NotBefore: ahead}, false},
		"clocks that differ a bit": {Invocation{Created: now.Add(30), NotBefore: ahead}, false},
	} {
		row.v.State = Waiting
		reason := ViewOf(new(Function), &row.v, "", now).Reason
		require.Equal(t, row.warns, strings.Contains(reason, "a clock is or was wrong"), "%s: %s", name, reason)
	}
}
