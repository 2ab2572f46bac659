package codec

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"yr/scheduler"
)

func TestDemandIsBoundedAndNeverFailsAReport(t *testing.T) {
	of := func(r scheduler.Request) scheduler.Demand {
		return scheduler.Demand{Name: "f\xff", Count: 2, Shape: scheduler.Group{Bundles: []scheduler.Request{r}}}
	}
	unusable := []scheduler.Demand{
		{}, of(scheduler.Request{Group: "\xff"}), of(scheduler.Request{Group: strings.Repeat("g", maxDemandBytes)}),
		of(scheduler.Request{Affinities: make([]scheduler.Affinity, MaxAffinities+1)}),
	}
	got := demandsOf(demands(slices.Concat(unusable, slices.Repeat([]scheduler.Demand{of(scheduler.Request{})}, MaxDemands))))
	assert.Len(t, got, MaxDemands-len(unusable))
	assert.Equal(t, "f", got[0].Name)
	assert.Equal(t, 2, got[0].Count)
}
