package tree

import (
	"encoding/json"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func parse(t *testing.T, text string) (p Program) {
	require.NoError(t, json.Unmarshal([]byte(text), &p))
	return p
}

// fieldsOf adds the fields of a JSON value to a set, those with text also with their values.
func fieldsOf(value any, found map[string]bool) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			fieldsOf(element, found)
		}
	case map[string]any:
		for name, field := range value {
			if text, isText := field.(string); isText {
				name += "=" + text
			}
			found[name] = true
			fieldsOf(field, found)
		}
	}
}

func TestDrawnProgramsAreValidAndUseEveryFeature(t *testing.T) {
	found := map[string]bool{}
	for seed := uint64(1); seed <= 600; seed++ {
		p := Draw(seed)
		require.Equal(t, p.String(), Draw(seed).String())
		require.Equal(t, p.String(), limit(p.Clone()).String(), "a valid program needs no further limit")
		e := Expect(p)
		require.Less(t, len(e.copies), 50_000, p)
		for path, plan := range e.copies {
			step, _ := p.At(path)
			require.Same(t, plan.work, step.Start)
		}
		fieldsOf(generic(p), found)
	}
	assert.Subset(t, slices.Collect(maps.Keys(found)), []string{
		"kind=instance", "kind=task", "kind=actor", "kind=service", "kind=job", "kind=thread", "kind=driver",
		"form=views", "form=keys", "form=cache", "form=replicated", "form=durable", "fills", "lock", "elements",
		"via=object", "via=key", "views", "more_stages", "failures", "exits", "retries", "cancelled", "computes",
		"stays=sleeping", "stays=computing", "stays=paused", "tenant=shop", "tenant=lab", "three_masters",
		"name=crash", "name=drain", "name=cut", "name=power", "awaited",
	})
}

func TestTheInterpreterComputesOutcomesAndStarts(t *testing.T) {
	// The driver's input is 1. Copy c gets 7 * 1 + c + 1, and returns 31 times that plus the results of its steps.
	for name, row := range map[string]struct {
		work    string
		path    Path
		outcome string
		starts  [2]int
	}{
		"one call":                    {`{}`, "/0.0.0", "248", [2]int{1, 1}},
		"its second copy":             {`{"more_copies":1}`, "/0.1.0", "279", [2]int{1, 1}},
		"the end of a chain":          {`{"more_stages":1}`, "/0.0.1", "7688", [2]int{1, 1}},
		"the beginning of a chain":    {`{"more_stages":1}`, "/0.0.0", "", [2]int{1, 1}},
		"a child":                     {`{"steps":[{"start":{}}]}`, "/0.0.0/0.0.0", "1767", [2]int{1, 1}},
		"its parent":                  {`{"steps":[{"start":{}}]}`, "/0.0.0", "2015", [2]int{1, 1}},
		"the parent of a failure":     {`{"steps":[{"start":{"failures":1}}]}`, "/0.0.0", "248", [2]int{1, 1}},
		"enough retries":              {`{"failures":2,"retries":3}`, "/0.0.0", "248", [2]int{3, 3}},
		"too few retries":             {`{"failures":2,"retries":1}`, "/0.0.0", failed, [2]int{2, 2}},
		"a method that raises":        {`{"kind":"instance","failures":1,"retries":1}`, "/0.0.0", failed, [2]int{1, 1}},
		"an instance that restarts":   {`{"kind":"instance","failures":1,"exits":true,"retries":1}`, "/0.0.0", "248", [2]int{2, 2}},
		"a method of an ended one":    {`{"kind":"instance","more_copies":1,"failures":1,"exits":true}`, "/0.1.0", failed, [2]int{0, 0}},
		"a call beside a lost worker": {`{"more_copies":1,"failures":1,"exits":true}`, "/0.1.0", "279", [2]int{1, 1}},
		"a cancelled call":            {`{"cancelled":true}`, "/0.0.0", cancelled, [2]int{0, 1}},
	} {
		plan := Expect(parse(t, `{"steps":[{"start":`+row.work+`}]}`)).copies[row.path]
		assert.Equal(t, row.outcome, plan.outcome, name)
		assert.Equal(t, row.starts, [2]int{plan.leastStarts, plan.mostStarts}, name)
	}
}

func TestABarelyLargeEnoughNodeHoldsTheWorkInTurn(t *testing.T) {
	const mb40 = `41943040`
	for name, row := range map[string]struct {
		steps        string
		cpu, storeMB int
	}{
		"a burst needs one worker":              {`{"start":{"more_copies":15}}`, 500, 32},
		"a parent keeps its reservation":        {`{"start":{"more_copies":15,"steps":[{"start":{"cpu":1000}}]}}`, 1500, 32},
		"work that stays counts for the rest":   {`{"start":{"stays":"sleeping"}},{"start":{}}`, 1000, 32},
		"all parents may wait for a job":        {`{"start":{"more_copies":3,"steps":[{"start":{"kind":"job"}}]}}`, 2300, 32},
		"objects can be spilled":                {`{"hold":{"more_values":3,"size":` + mb40 + `}}`, 500, 58},
		"views cannot":                          {`{"hold":{"form":"views","more_values":1,"size":` + mb40 + `}}`, 500, 158},
		"a call needs its input and its result": {`{"start":{"more_copies":1,"input":` + mb40 + `,"output":` + mb40 + `}}`, 500, 108},
		"a tenant has half of the store":        {`{"start":{"kind":"driver","tenant":"lab"}}`, 500, 64},
	} {
		node := Expect(parse(t, `{"cluster":{"cpu":2,"store":2},"steps":[`+row.steps+`]}`)).Node
		assert.Equal(t, [2]int{row.cpu, row.storeMB}, [2]int{node.CPU, node.Store / MB}, name)
	}
}

func TestTheCheckerFindsTheFirstViolation(t *testing.T) {
	started := func(path Path) Entry { return Entry{Event: "started", Path: path} }
	ended := func(path Path, outcome string) Entry { return Entry{Event: "ended", Path: path, Outcome: outcome} }
	refused := func(path Path, operation string) Entry {
		return Entry{Event: "error", Path: path, Operation: operation, Code: storeIsFull}
	}
	locked := func(count, fence int) Entry { return Entry{Event: "locked", Path: "/0", Count: count, Fence: fence} }
	const (
		call, task  = `{"start":{}}`, `{"start":{"kind":"task"}}`
		fill        = `{"hold":{"form":"keys","fills":true}}`
		otherIsFull = `{"start":{"kind":"driver","node":2,"stays":"sleeping","steps":[{"hold":{"form":"views","fills":true}}]}}`
	)
	done, first := Entry{Event: "done"}, Path("/0.0.0")
	for name, row := range map[string]struct {
		steps     string
		disrupted bool
		journal   []Entry
		symptom   Symptom
	}{
		"a right run":                 {call, false, []Entry{started(first), ended(first, "248"), done}, ""},
		"another result":              {call, false, []Entry{started(first), ended(first, "249")}, Wrong},
		"a result without its effect": {call, false, []Entry{ended(first, "248")}, Wrong},
		"no result":                   {call, false, []Entry{started(first), done}, Wrong},
		"an unknown result":           {call, false, []Entry{started(first), ended(first, unknown)}, Wrong},
		"a repeated call":             {call, true, []Entry{started(first), started(first)}, Repeat},
		"a repeated task":             {task, false, []Entry{started(first), started(first)}, Repeat},
		"a task after a fault":        {task, true, []Entry{started(first), started(first)}, ""},
		"a task on a filled node":     {fill + "," + task, false, []Entry{started("/1.0.0"), started("/1.0.0")}, Repeat},

		"a refusal of work that fits":  {call + "," + fill, false, []Entry{refused(first, "work")}, Error},
		"a refusal on a filled node":   {fill + "," + call, false, []Entry{refused("/1.0.0", "work"), ended("/1.0.0", unknown), done}, ""},
		"a refusal beside a full node": {otherIsFull + "," + call, false, []Entry{refused("/1.0.0", "work")}, Error},
		"a refused read":               {`{"hold":{}},` + fill, false, []Entry{refused("/0", "read")}, Error},
		"wrong bytes on a filled node": {fill, false, []Entry{{Event: "error", Path: "/0", Code: storeIsFull, Text: wrongResult}}, Wrong},

		"holders in turn":      {`{"lock":true}`, false, []Entry{locked(1, 5), locked(2, 9)}, ""},
		"a lost increment":     {`{"lock":true}`, true, []Entry{locked(1, 5), locked(1, 9)}, Wrong},
		"a fence that repeats": {`{"lock":true}`, true, []Entry{locked(1, 5), locked(2, 5)}, Wrong},
	} {
		c := NewChecker(Expect(parse(t, `{"cluster":{"more_nodes":1},"steps":[`+row.steps+`]}`)))
		c.Disrupted = row.disrupted
		for _, e := range row.journal[:len(row.journal)-1] {
			require.Nil(t, c.Check(e), name)
		}
		var symptom Symptom
		if v := c.Check(row.journal[len(row.journal)-1]); v != nil {
			symptom = v.Symptom
		}
		assert.Equal(t, row.symptom, symptom, name)
	}
}

func TestAFailureShrinksToItsCauseInFewRuns(t *testing.T) {
	// The planted fault needs a burst of at least three tasks.
	fails := func(p Program) bool {
		return p.Has(func(s Step) bool { return s.Start != nil && s.Start.Kind == Task && s.Start.MoreCopies >= 2 })
	}
	for seed, shrunk := uint64(1), 0; shrunk < 3; seed++ {
		if p := Draw(seed); !fails(p) || len(p.String()) < 600 {
			continue
		}
		shrunk++
		runs := 0
		small := Shrink(t, seed, time.Minute, func(p Program) bool { runs++; return fails(p) })
		t.Logf("%d runs: %v", runs, small)
		assert.Contains(t, small.String(), `{"start":{"kind":"task","more_copies":2}}`)
		assert.Less(t, len(small.String()), 160)
		assert.Less(t, runs, 100, "a real run takes seconds")
	}
}
