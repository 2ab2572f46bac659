package quota

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/yr"
)

func TestParse(t *testing.T) {
	all, err := Parse([]byte(`{"quotas": {"a": {"max_instances": 100, "max_cpu": 1000, "max_memory_mb": 102400, "max_stored_mb": 5}, "b": {"max_cpu": 0, "max_instances": -1}}}`))
	require.NoError(t, err)
	require.Equal(t, map[yr.Tenant]Limits{"a": {Instances: 100, CPU: 1000, Memory: 102400, Stored: 5}, "b": {CPU: 0}}, all)

	const head = "{\"quotas\": {\n\"a\": {\n"
	for text, want := range map[string]string{
		"":                             "line 1: EOF",
		"[]":                           "line 1: expected an object",
		"{\n\"quota\": {}}":            `line 2: "quota" is unknown`,
		head + `"max_cpus": 1}}}`:      `line 3: "max_cpus" is not a quota`,
		head + `"max_resource.": 1}}}`: "the name of a resource must follow",
		head + `"max_resource.` + strings.Repeat("x", MaxResourceName+1) + `": 1}}}`: "with 1 to 128 bytes",
		head + `"max_resource.CPU": 1}}}`:                                            "use max_cpu for that resource",
		head + `"max_resource.GPU/A100/count": 1}}}`:                                 "use max_gpus for that resource",
		head + `"max_cpu": "1"}}}`:                                                   "line 3: max_cpu must be a whole number",
		head + `"max_cpu": -2}}}`:                                                    "line 3: max_cpu must be a whole number",
		head + `"max_cpu": 0.5}}}`:                                                   "line 3: max_cpu must be a whole number",
		head + "\"max_cpu\": 1\n\"x\": 1}}}":                                         "line 4: invalid character",
		head + "},\n\"a\": {}}}":                                                     "line 4: the name \"a\" is empty or appears twice",
		head + "}}}\n{}":                                                             "line 4: there is text after",
	} {
		_, err := Parse([]byte(text))
		require.ErrorContains(t, err, want, text)
	}
}

func TestAdmit(t *testing.T) {
	limits, one := Limits{Instances: 3, CPU: 1000}, Use{Instances: 1, CPU: 500, Memory: 1 << 20}
	for name, row := range map[string]struct {
		used, need Use
		cooling    time.Duration
		says       string
		never      bool
	}{
		"up to the limit":     {used: Use{Instances: 2, CPU: 500, Memory: 1 << 30}, need: one, cooling: -time.Second},
		"one worker too many": {used: Use{Instances: 3}, need: one, says: "tenant a has the quota max_instances=3, uses 3 and needs 1 more"},
		"too much CPU":        {used: Use{Instances: 1, CPU: 501}, need: one, says: "max_cpu=1000, uses 501 and needs 500 more"},
		"it can never fit":    {need: Use{Instances: 1, CPU: 1001}, says: "max_cpu=1000, and this worker alone needs 1001", never: true},
		"during a cool-down":  {need: one, cooling: 2500 * time.Millisecond, says: "for another 3s"},
	} {
		refusal := limits.Admit("a", row.used, row.need, row.cooling)
		if row.says == "" {
			require.Nil(t, refusal, name)
			continue
		}
		require.Contains(t, refusal.Reason, row.says, name)
		require.Equal(t, row.never, refusal.Never, name)
	}
}

func worker(n uint64, cpu float64) Worker {
	return Worker{ID: yr.Prefix([]byte("000000001")).ID(n), Tenant: "a", Born: time.Unix(int64(n), 0), Use: Use{Instances: 1, CPU: cpu}} //nolint:gosec // small
}

func TestTheNewestAreEvictedUntilTheRestFits(t *testing.T) {
	workers := []Worker{worker(3, 100), worker(1, 600), worker(4, 100), worker(2, 400)}
	require.Empty(t, Limits{Instances: 4, CPU: 1200}.Evict(workers))
	require.Equal(t, map[yr.ID]string{
		workers[2].ID: "evicted: tenant a has the quota max_instances=3 and used 4",
		workers[0].ID: "evicted: tenant a has the quota max_cpu=1000 and used 1100",
	}, Limits{Instances: 3, CPU: 1000}.Evict(workers))
	require.NotContains(t, Limits{CPU: 100}.Evict(workers), workers[0].ID, "it fits once the larger ones are gone")
}

type node struct {
	mu      sync.Mutex
	workers map[yr.ID]Worker
}

func (n *node) Running() []Worker {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Collect(maps.Values(n.workers))
}

func (n *node) EvictWorker(id yr.ID, _ string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.workers, id)
}

func open(t *testing.T, records durable.Store, self yr.Node, limits map[yr.Tenant]Limits, workers ...Worker) (*Ledger, *node) {
	n := &node{workers: map[yr.ID]Worker{}}
	for _, w := range workers {
		n.workers[w.ID] = w
	}
	l := New(Options{Self: self, Limits: limits, Records: records, Node: n})
	require.NoError(t, l.Open(t.Context()))
	t.Cleanup(func() { require.NoError(t, l.Close(context.Background())) })
	return l, n
}

func TestNodesThatAdmittedAtOnceEvictTheNewestAndCoolDown(t *testing.T) {
	records := memory(t)
	master, first := open(t, records, "m", map[yr.Tenant]Limits{"a": {Instances: 2}}, worker(1, 0), worker(2, 0))
	_, second := open(t, records, "n", nil, worker(3, 0))
	require.Eventually(t, func() bool { return len(second.Running()) == 0 }, time.Minute, time.Millisecond)
	require.Len(t, first.Running(), 2)
	nothing := func() Use { return Use{} }
	require.Eventually(t, func() bool { return master.Admit("a", Use{Instances: 1}, nothing) != nil }, time.Minute, time.Millisecond, "the other node's cool-down")
	require.Nil(t, master.Admit("b", Use{Instances: 1}, nil), "a tenant without a quota is not even counted")
}

func TestWithoutAFileNothingIsWritten(t *testing.T) {
	records := memory(t)
	l, _ := open(t, records, "m", nil, worker(1, 0))
	require.Never(t, func() bool {
		page, _ := records.Range(t.Context(), "", "", 0)
		return len(page.Records) > 0
	}, 2*tick, tick/4)
	require.Nil(t, l.Admit("a", Use{Instances: 1}, nil))
}

func memory(t testing.TB) *engine.Memory {
	records := engine.NewMemory()
	require.NoError(t, records.Open(t.Context()))
	t.Cleanup(func() { require.NoError(t, records.Close(context.Background())) })
	return records
}

func TestEvictionSparesWhatDoesNotUseTheExceededAmount(t *testing.T) {
	bundle := Worker{ID: yr.NewID(), Born: time.Unix(1, 0), Use: Use{CPU: 2000}}
	inOtherBundle := Worker{ID: yr.NewID(), Born: time.Unix(2, 0), Use: Use{Instances: 1}}
	victims := Limits{Instances: 5, CPU: 1000}.Evict([]Worker{bundle, inOtherBundle})
	require.Len(t, victims, 1)
	require.Contains(t, victims, bundle.ID)
}

func TestAReportOfAnOlderNodeSetsNoLimitOfStoredBytes(t *testing.T) {
	l := New(Options{Self: "m", Limits: map[yr.Tenant]Limits{"a": {Stored: 5}}})
	old := durable.Record{Key: prefix + "old", Value: []byte(`{"limits": {"a": [1, 2, 3], "b": [1, 2, 3]}}`)}
	l.applyEvents(t.Context(), []durable.Event{{Record: old}}, false)
	require.Equal(t, map[yr.Tenant]int64{"a": 5 << 20}, l.StoredLimits())
}

func TestCardsOfAllModelsAndCustomResourcesCount(t *testing.T) {
	use := UseOf(1, yr.Resources{
		yr.CPU: yr.Amount(500), yr.AnyGPU: yr.Amount(1), "GPU/A100/count": yr.Amount(2), "NPU/.+/count": yr.Amount(0.5),
		"ssd": yr.Amount(3), "unused": 0,
	})
	require.Equal(t, Use{Instances: 1, CPU: 500, GPUs: 3, NPUs: 0.5, "max_resource.ssd": 3}, use)
	require.Contains(t, Limits{NPUs: 1}.Admit("a", Use{NPUs: 0.75}, use, 0).Reason, "max_npus=1, uses 0.75 and needs 0.5 more")
	require.True(t, Limits{"max_resource.ssd": 2}.Admit("a", nil, use, 0).Never)
	require.Nil(t, Limits{GPUs: 0}.Admit("a", Use{GPUs: 1}, Use{Instances: 1}, 0), "work without cards goes on")
}

func TestTenTenthsOfACardFitAQuotaOfOne(t *testing.T) {
	limits, tenth, used := Limits{GPUs: 1}, UseOf(1, yr.Resources{yr.AnyGPU: yr.Amount(0.1)}), Use{}
	for i := range 10 {
		require.Equal(t, 10-i, limits.Minus(tenth, i).Times(tenth, 99))
		require.Nil(t, limits.Admit("a", used, tenth, 0))
		used.Add(tenth, 1)
	}
	require.NotNil(t, limits.Admit("a", used, tenth, 0))
}

func TestAQuotaOfCardsInOneNodesFileHoldsOnAll(t *testing.T) {
	records, older, newer := memory(t), worker(1, 0), worker(2, 0)
	older.Use[GPUs], newer.Use[GPUs] = 2, 1
	_, first := open(t, records, "m", map[yr.Tenant]Limits{"a": {GPUs: 2}}, older)
	_, second := open(t, records, "n", nil, newer, worker(3, 0))
	require.Eventually(t, func() bool { return len(second.Running()) == 1 }, time.Minute, time.Millisecond)
	require.Equal(t, []Worker{worker(3, 0)}, second.Running())
	require.Len(t, first.Running(), 1)
}

func TestANodeOfThePreviousReleaseReadsAReportWithCards(t *testing.T) {
	r := reportOf(map[yr.Tenant]Limits{"a": {CPU: 7, GPUs: 2}})
	r.Workers = []Worker{{ID: yr.NewID(), Use: Use{Instances: 1, GPUs: 2}}}
	text, err := json.Marshal(r)
	require.NoError(t, err)
	var old struct {
		Limits  map[string][]float64
		Workers []struct{ Use [12]float64 }
	}
	require.NoError(t, json.Unmarshal(text, &old))
	require.Equal(t, []float64{-1, 7, -1}, old.Limits["a"][:3])
	require.Equal(t, [12]float64{1}, old.Workers[0].Use)
}
