package scheduler

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

var midnight = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func TestScale(t *testing.T) {
	now := midnight
	ago := func(seconds int) time.Time { return now.Add(-time.Duration(seconds) * time.Second) }
	for name, row := range map[string]struct {
		yr.Demand
		want yr.Scaling
	}{
		"nobody calls":                 {yr.Demand{}, yr.Scaling{}},
		"from zero":                    {yr.Demand{Wanted: 1}, yr.Scaling{Start: 1}},
		"by concurrency":               {yr.Demand{Wanted: 21, Starting: 1}, yr.Scaling{Start: 2}},
		"the minimum":                  {yr.Demand{Bounds: yr.Bounds{Min: 3}, Ready: 1}, yr.Scaling{Start: 2}},
		"the maximum":                  {yr.Demand{Bounds: yr.Bounds{Max: 3}, Ready: 1, Starting: 1, Wanted: 500}, yr.Scaling{Start: 1}},
		"a lowered maximum":            {yr.Demand{Bounds: yr.Bounds{Max: 3}, Ready: 5, Wanted: 500}, yr.Scaling{Stop: 2}},
		"in steps":                     {yr.Demand{Wanted: 1000}, yr.Scaling{Start: 16}},
		"that double":                  {yr.Demand{Ready: 32, Wanted: 1000}, yr.Scaling{Start: 32}},
		"a burst of quick requests":    {yr.Demand{Ready: 1, Wanted: 90, Duration: time.Millisecond, QueuedSince: now}, yr.Scaling{}},
		"a burst of slow ones":         {yr.Demand{Ready: 1, Wanted: 90, Duration: time.Second, QueuedSince: now}, yr.Scaling{Start: 9}},
		"a queue that stands":          {yr.Demand{Ready: 1, Wanted: 5, Duration: time.Millisecond, QueuedSince: ago(1)}, yr.Scaling{Start: 1}},
		"down to what was needed":      {yr.Demand{Ready: 3, Needed: []time.Time{ago(99), ago(59), ago(60)}}, yr.Scaling{Stop: 1}},
		"down to zero":                 {yr.Demand{Ready: 1, Needed: []time.Time{ago(60)}}, yr.Scaling{Stop: 1}},
		"not under a long request":     {yr.Demand{Ready: 1, Used: 1, Needed: []time.Time{ago(600)}}, yr.Scaling{}},
		"after a failure":              {yr.Demand{Wanted: 1, Failures: 3, Failed: ago(15)}, yr.Scaling{Refuse: true}},
		"with somebody left to serve":  {yr.Demand{Ready: 1, Wanted: 1, Failures: 3, Failed: ago(15)}, yr.Scaling{}},
		"one tries again":              {yr.Demand{Wanted: 99, Failures: 99, Failed: ago(300)}, yr.Scaling{Start: 1}},
		"a full cluster is left alone": {yr.Demand{Ready: 1, Wanted: 99, NoCapacityAt: now}, yr.Scaling{}},
		"but not by who has nothing":   {yr.Demand{Wanted: 99, NoCapacityAt: now}, yr.Scaling{Start: 1}},
	} {
		row.Concurrency, row.IdleTime, row.Max = 10, time.Minute, cmp.Or(row.Max, 100)
		require.Equal(t, row.want, Scale(now, &row.Demand), name)
	}
}

// simulated is a function in a world whose steps are seconds. An instance starts in one.
type simulated struct {
	yr.Demand
	arrivals func(second int) int
	takes    int // seconds
	mended   int // the second until which its initializer fails

	ending                  map[int]int // requests by their last second
	served, refused, waited int         // requests; seconds of all of them
	starts, held, busy      int         // instances; their seconds, and those of slots
}

func (f *simulated) step(second int) {
	if f.Wanted += f.arrivals(second); f.Wanted+f.Ready+f.Starting+f.Min == 0 {
		return
	}
	now := midnight.Add(time.Duration(second) * time.Second)
	if n := f.ending[second]; n > 0 {
		f.Took(now, time.Duration(f.takes)*time.Second)
		f.Used -= n
		delete(f.ending, second)
	}
	if f.Starting > 0 && second < f.mended {
		f.Failures, f.Failed = f.Failures+1, now
	} else if f.Starting > 0 {
		f.Ready, f.Failures = f.Ready+f.Starting, 0
		f.Need(now, f.Ready)
	}
	if n := min(f.Wanted, f.Ready*f.Concurrency-f.Used); n > 0 {
		f.ending[second+f.takes], f.Used, f.Wanted, f.served = n, f.Used+n, f.Wanted-n, f.served+n
	}
	f.Starting = 0
	todo := Scale(now, &f.Demand)
	if f.Starting, f.Ready, f.starts = todo.Start, f.Ready-todo.Stop, f.starts+todo.Start; todo.Refuse {
		f.refused, f.Wanted = f.refused+f.Wanted, 0
	}
	f.waited, f.held, f.busy = f.waited+f.Wanted, f.held+f.Ready, f.busy+f.Used
}

func TestScaleThroughADay(t *testing.T) {
	const hour, day = 3600, 24 * 3600
	random := rand.New(rand.NewPCG(1, 2))
	live := func(f *simulated) *simulated {
		f.Max, f.Concurrency, f.IdleTime, f.ending = 100, 10, time.Minute, map[int]int{}
		for second := range day + hour {
			if second == day {
				f.arrivals = func(int) int { return 0 }
			}
			if f.step(second); f.Ready+f.Starting > f.Max || f.Ready+f.Starting < f.Min || f.Used > f.Ready*f.Concurrency {
				t.Fatalf("at second %d: %+v", second, f.Demand)
			}
		}
		require.Equal(t, []int{f.Min, 0}, []int{f.Ready, f.Wanted}, "at night")
		return f
	}
	for n := range 10 { // hot: a wave, with a burst each hour; every second one is slow
		takes := 1 + n%2*29
		f := live(&simulated{Demand: yr.Demand{Bounds: yr.Bounds{Min: n % 3}}, takes: takes, arrivals: func(second int) int {
			rate := 300 * math.Sin(math.Pi*float64(second)/day)
			if second%hour < 20 {
				rate *= 4
			}
			return int(rate*(0.8+0.4*random.Float64())/float64(takes) + random.Float64())
		}})
		require.Less(t, float64(f.waited)/float64(f.served), 0.2, "seconds of waiting for each request")
		require.Greater(t, float64(f.busy)/float64(f.held*f.Concurrency), 0.6, "the share of slots that work")
	}
	for range 5 { // broken until noon, and called each second
		f := live(&simulated{takes: 1, mended: day / 2, arrivals: func(int) int { return 1 }})
		require.Less(t, f.starts, day/2/300+10)
		require.InDelta(t, day/2, f.refused, 301)
		require.Equal(t, day, f.served+f.refused)
	}
	cold := 985
	if testing.Short() {
		cold = 10
	}
	for range cold { // called three times
		calls := []int{random.IntN(day), random.IntN(day), random.IntN(day)}
		f := live(&simulated{takes: 2, arrivals: func(second int) int {
			if slices.Contains(calls, second) {
				return 1
			}
			return 0
		}})
		require.Equal(t, 3, f.served)
		require.LessOrEqual(t, f.waited, 3)
		require.LessOrEqual(t, f.held, 3*62)
	}
}
