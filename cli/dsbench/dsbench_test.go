package dsbench

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestParseSize(t *testing.T) {
	for text, want := range map[string]int{"7": 7, "2B": 2, "4KB": 4 << 10, "8MB": 8 << 20, "1GB": 1 << 30} {
		got, err := ParseSize(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	for _, text := range []string{"", "B", "0", "-1KB", "4K", "5XB", "1.5MB", "9999999GB"} {
		_, err := ParseSize(text)
		require.Error(t, err, text)
	}
}

func TestTheErrorCodeOfAProcess(t *testing.T) {
	line := func(code yr.Code) string { return "a login banner\n" + ErrorLine(yr.E("set", code, "failed")) + "\n" }
	require.Equal(t, yr.StoreFull, errorCode(line(yr.StoreFull), "any wording"))
	require.Equal(t, yr.ParamInvalid, errorCode(line(yr.ParamInvalid), yr.StoreFull.String()), "the message is ignored")
	require.Equal(t, yr.StoreFull, errorCode("", "error: set ("+yr.StoreFull.String()+", 4202)"), "an older binary")
	require.Equal(t, yr.Internal, errorCode("", "ssh: connection refused"))
}

func TestTheBuiltInCases(t *testing.T) {
	cases := Cases()
	require.Len(t, cases, 21)
	for _, c := range cases {
		require.NoError(t, c.Check())
		require.InDelta(t, c.Num/10, c.Scaled(0.1).Num, 1)
		require.Equal(t, c.Clients*c.Threads, c.Scaled(1e-9).Num, "every thread keeps a key")
	}
}

func TestCasesThatAreRefused(t *testing.T) {
	fine := Case{Num: 1, Size: "1B", Clients: 1, Threads: 1, Batch: 1}
	require.NoError(t, fine.Check())
	for says, change := range map[string]func(*Case){
		"client_num must be between 1 and 128.":              func(c *Case) { c.Clients = 129 },
		"thread_num must be between 1 and 128.":              func(c *Case) { c.Threads = 0 },
		"client_num * thread_num must be between 1 and 128.": func(c *Case) { c.Clients, c.Threads = 16, 9 },
		"batch_num must be between 1 and 10000.":             func(c *Case) { c.Batch = 10_001 },
		"num must be greater than 0.":                        func(c *Case) { c.Num = 0 },
		"nB, nKB, nMB, nGB":                                  func(c *Case) { c.Size = "big" },
	} {
		c := fine
		change(&c)
		require.ErrorContains(t, c.Check(), says)
	}
}

func TestAProcessTellsTheSuiteWhatItMeasured(t *testing.T) {
	w := Workload{Case: Case{Num: 100, Size: "4KB", Clients: 2, Threads: 1, Batch: 10}, Action: Set, SkipLocal: -1}
	calls := make([]time.Duration, 100)
	for i := range calls {
		calls[i] = time.Duration(100-i) * time.Millisecond
	}
	r := w.result(calls, 1000, 4<<10, time.Second)
	require.Equal(t, "BENCHMARK-RESULT:set-2-1-1000-4KB-10,50.5,1,91,100,100,1000,3.90625", r.Line())

	read := Result{Workload: w}
	require.NoError(t, read.readLine("something else\n"+r.Line()+"\n"))
	require.Equal(t, *r, read)
	require.Error(t, read.readLine("nothing"))

	var table, csv bytes.Buffer
	out := newReport(&table, &csv)
	out.row(1, r)
	out.end()
	require.Contains(t, csv.String(), "\n1,set,4KB,1000,10,2,1,,50.500,1.000,91.000,100.000,100.000,1000,3.9\n")
	require.Contains(t, table.String(), "tps[count/sec]")
}

func TestKeysOfAWorkload(t *testing.T) {
	w := Workload{Action: Set, Workers: 1, SkipLocal: -1}
	require.Equal(t, []string{"p_s1_n0", "p_s1_n1"}, w.names("p", 2))
	w = Workload{Action: Get, Workers: 3, SkipLocal: 1}
	require.Equal(t, []string{"p_s0_n0", "p_s2_n0"}, w.names("p", 1))
}

func TestOptionsThatContradictEachOtherAreRefused(t *testing.T) {
	for name, c := range map[string]struct {
		suite Suite
		says  string // "": it is right
	}{
		"all steps":                       {Suite{Operation: "all"}, ""},
		"all steps, sources":              {Suite{Operation: "all", Sources: 1}, "--operation get or del"},
		"set, sources":                    {Suite{Operation: Set, Sources: 1}, "--operation get or del"},
		"get, sources":                    {Suite{Operation: Get, Sources: 1}, ""},
		"get, other sources":              {Suite{Operation: Get, Sources: 2}, "source_worker_num is 2, but there are 1"},
		"delete, fewer than one source":   {Suite{Operation: Delete, Sources: -1}, "at least 1"},
		"set, not what is local":          {Suite{Operation: Set, SkipLocal: true}, "skip_local concerns reading"},
		"delete, not what is local":       {Suite{Operation: Delete, SkipLocal: true}, "skip_local concerns reading"},
		"get, not what is local":          {Suite{Operation: Get, SkipLocal: true}, ""},
		"get at the same time":            {Suite{Operation: Get, Concurrent: true}, "concurrent writes and reads"},
		"all steps, some of them at once": {Suite{Operation: "all", Concurrent: true, SkipLocal: true}, ""},
	} {
		s := c.suite
		s.Prefix, s.Set, s.Get = "p", []string{"a:1"}, []string{"a:1"}
		if c.says == "" {
			require.NoError(t, s.check(), name)
		} else {
			require.ErrorContains(t, s.check(), c.says, name)
		}
	}
	s := Suite{Operation: Get, Prefix: "p", Get: []string{"a:1"}, SkipLocal: true}
	require.ErrorContains(t, s.check(), "skip_local needs set_worker_addresses")
}
