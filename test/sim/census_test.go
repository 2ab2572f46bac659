package sim

// Counts everything that a cluster keeps or does, by kinds that are derived from keys, paths, stacks and routes.

import (
	"cmp"
	"context"
	"io/fs"
	"maps"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"yr/pkg/durable"
)

const heapSampleRate = 4096 // bytes

// measure is a unit of a census, with the growth that is not yet a leak.
type measure struct {
	name  string
	noise float64
	share float64 // of the earlier figure
}

var (
	keyCount     = measure{name: "keys", noise: 3}
	keyBytes     = measure{name: "stored bytes", noise: 100, share: 0.1} // versions and counters get more digits
	fileCount    = measure{name: "files in a folder", noise: 3}
	fileBytes    = measure{name: "bytes in files", noise: 300, share: 0.1}
	descriptors  = measure{name: "descriptors", noise: 5}
	goroutines   = measure{name: "goroutines", noise: 5}
	heapBytes    = measure{name: "bytes of heap", noise: 8 * heapSampleRate, share: 0.1}
	idleRequests = measure{name: "keys read or written while idle", noise: 5, share: 0.1}
	idleWork     = measure{name: "idle work", share: 0.1}
	listReads    = measure{name: "keys read", noise: 5, share: 0.1}
	listWork     = measure{name: "allocations", noise: 100, share: 0.1}
	listBytes    = measure{name: "bytes returned", noise: math.Inf(1)}
)

// slotMap has a figure of its own, because a known fault makes it grow.
var slotMap = figure{keyBytes, "registry yr/!/slots"}

type figure struct {
	measure
	kind string
}

type census map[figure]float64

var (
	word   = regexp.MustCompile(`^[a-z._-]{3,}$|^.$`)
	number = regexp.MustCompile(`[0-9a-f]*[0-9][0-9a-f]*`)
)

// kindOf returns up to depth parts of a key or path. It ends before the first part that looks like a name or an ID.
func kindOf(path string, depth int) string {
	parts := strings.Split(strings.Trim(path, "/"), "/")
	end := 1
	for end < min(depth, len(parts)-1) && word.MatchString(parts[end]) {
		end++
	}
	return number.ReplaceAllString(strings.Join(parts[:end], "/"), "N")
}

// tally counts the keys that daemons read or write.
type tally struct {
	mu     sync.Mutex
	counts map[[2]string]int // by store and key; nil outside of during
}

func (t *tally) add(store, key string, count int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts != nil {
		t.counts[[2]string{store, key}] += count
	}
}

// cost is what all nodes have done in some time.
type cost struct {
	keys                            map[string]float64 // read or written, by kind
	allKeys, allocations, sentBytes float64
}

func (s *simulation) costOf(f func()) cost {
	var before, after runtime.MemStats
	counts := map[[2]string]int{}
	countInto := func(counts map[[2]string]int, stats *runtime.MemStats) (sent int) {
		runtime.ReadMemStats(stats)
		s.requests.mu.Lock()
		s.requests.counts = counts
		s.requests.mu.Unlock()
		s.net.mu.Lock()
		defer s.net.mu.Unlock()
		return s.net.sent
	}
	sent := countInto(counts, &before)
	f()
	sent = countInto(nil, &after) - sent
	c := cost{keys: map[string]float64{}, allocations: float64(after.Mallocs - before.Mallocs), sentBytes: float64(sent)}
	for key, count := range counts {
		c.keys[key[0]+" "+kindOf(key[1], 3)] += float64(count)
		c.allKeys += float64(count)
	}
	return c
}

func (c census) countIdleWork(s *simulation) {
	idle := s.costOf(func() { time.Sleep(time.Minute) })
	for kind, count := range idle.keys {
		c[figure{idleRequests, kind}] = count
	}
	c[figure{idleWork, "allocations"}], c[figure{idleWork, "bytes sent"}] = idle.allocations, idle.sentBytes
}

func (c census) countKeys(s *simulation) {
	add := func(store, key string, size int64) {
		s.tracef("%s: %q has %d bytes", store, key, size)
		kind := store + " " + kindOf(key, 3)
		c[figure{keyCount, kind}]++
		if store == "registry" && key == "/yr/!/slots" {
			kind = slotMap.kind
		}
		c[figure{keyBytes, kind}] += float64(size)
	}
	for r, err := range durable.All(s.t.Context(), s.founder.current().run.records, "") {
		check(err)
		add("records", r.Key, r.Size)
	}
	for after, more := "", true; more; {
		entries, hasMore, err := s.registry.List(s.t.Context(), "", after, 1000)
		check(err)
		for _, e := range entries {
			add("registry", e.Key, int64(len(e.Value)))
			after = e.Key
		}
		more = hasMore
	}
}

// countFiles takes the fullest folder of each kind, because every leak of files fills some folder.
func (c census) countFiles(s *simulation) {
	for _, n := range s.all() {
		entries := map[string]float64{} // by folder
		check(fs.WalkDir(os.DirFS(n.dir), ".", func(path string, entry fs.DirEntry, _ error) error {
			s.tracef("file: %s/%s", n.name, path)
			kind, folder := kindOf(path, 3), filepath.Dir(path)
			if info, err := entry.Info(); err == nil && !info.IsDir() {
				c[figure{fileBytes, kind}] += float64(info.Size())
			}
			entries[folder]++
			c[figure{fileCount, kind}] = max(c[figure{fileCount, kind}], entries[folder])
			return nil
		}))
	}
}

func (c census) countDescriptors(s *simulation) {
	open, err := filepath.Glob("/proc/self/fd/*")
	check(err)
	for _, link := range open {
		target, _ := os.Readlink(link) // that of Glob is closed
		if inNode, ok := strings.CutPrefix(target, s.dir+"/"); ok {
			_, inNode, _ = strings.Cut(inNode, "/")
			target = "node/" + kindOf(filepath.Dir(inNode)+"/file", 2)
		}
		kind, _, _ := strings.Cut(target, ":") // as in "socket:[7]" and "/memfd:NAME"
		c[figure{descriptors, kind}]++
	}
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	c[figure{descriptors, "connections"}] = float64(len(s.net.conns))
}

// isSite leaves out the dictionary, whose functions allocate for their callers.
func isSite(function string) bool {
	return strings.HasPrefix(function, "yr/") && !strings.HasPrefix(function, "yr/pkg/yr.")
}

// siteOf returns the innermost function of yr in a stack, or else the outermost function of a library.
func siteOf(stack []uintptr) (site string) {
	for frames, more := runtime.CallersFrames(stack), true; more && !isSite(site); {
		var frame runtime.Frame
		if frame, more = frames.Next(); frame.Function != "runtime.goexit" {
			site = frame.Function
		}
	}
	return site
}

func (c census) countGoroutines() {
	all := make([]runtime.StackRecord, 2*runtime.NumGoroutine())
	count, _ := runtime.GoroutineProfile(all)
	for _, g := range all[:count] {
		c[figure{goroutines, siteOf(g.Stack())}]++
	}
}

// ownNotes matches the functions that allocate the earlier census and the calendar.
var ownNotes = regexp.MustCompile(`^yr/test/sim\.(census|observedRecords)\.`)

func (c census) countHeap() {
	for range 3 { // pools and finalizers keep memory for one collection more
		runtime.GC()
	}
	count, _ := runtime.MemProfile(nil, false)
	all := make([]runtime.MemProfileRecord, 2*count)
	count, _ = runtime.MemProfile(all, false)
	for _, r := range all[:count] {
		size := float64(r.InUseBytes()) / float64(r.InUseObjects())
		sampled := 1 - math.Exp(-size/heapSampleRate)
		if site := siteOf(r.Stack()); !ownNotes.MatchString(site) {
			c[figure{heapBytes, site}] += float64(r.InUseBytes()) / sampled
		}
	}
}

// listRoutes returns the path of every route that responds to GET with JSON, and either has pages or names nothing.
func (s *simulation) listRoutes() (paths []string) {
	type parameter struct{ Name string }
	var document struct {
		Paths map[string]struct {
			Get struct {
				Parameters []parameter
				Responses  map[string]struct{ Content map[string]any }
			}
		}
	}
	check(s.outside.request(s.t.Context(), s.founder, http.MethodGet, "/yr/v1/openapi.json", nil, &document))
	for _, path := range slices.Sorted(maps.Keys(document.Paths)) {
		get := document.Paths[path].Get
		_, isJSON := get.Responses["200"].Content["application/json"]
		hasPages := slices.Contains(get.Parameters, parameter{"limit"}) || slices.Contains(get.Parameters, parameter{"pageSize"})
		if hasPages {
			paths = append(paths, path+"?limit=2&pageSize=2")
		} else if isJSON && !strings.Contains(path, "{") {
			paths = append(paths, path)
		}
	}
	return paths
}

// countList takes the cheapest of several requests, because the nodes do other things meanwhile.
func (c census) countList(s *simulation, path string) {
	ctx, cancel := context.WithTimeout(s.t.Context(), operationTimeout)
	defer cancel()
	var response []byte
	var err error
	reads, work := math.Inf(1), math.Inf(1)
	for range 3 {
		one := s.costOf(func() { err = s.outside.request(ctx, s.founder, http.MethodGet, path, nil, &response) })
		reads, work = min(reads, one.allKeys), min(work, one.allocations)
		time.Sleep(30 * time.Millisecond)
	}
	c[figure{listReads, path}], c[figure{listWork, path}] = reads, work
	c[figure{listBytes, path}] = float64(len(response))
	s.tracef("list %s: %v", path, err) // a few routes need a body or a parameter
	if err != nil && strings.HasPrefix(path, "/yr/") && strings.Contains(path, "limit=") {
		s.violationf("a list fails: %v", err)
	}
}

func (c census) figures() []figure {
	return slices.SortedFunc(maps.Keys(c), func(a, b figure) int {
		return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.kind, b.kind))
	})
}

// The storage engines keep their most recent writes in logs, histories and caches of a fixed size, which a year of this
// load does not fill. So their keys are compared, and their memory and files have only a limit.
var engines = regexp.MustCompile(`^(yr/pkg/durable/engine\.|github\.com/(cockroachdb/|hashicorp/raft-wal)|` +
	`yr/pkg/cluster/inprocess\.|yr/test/sim\.overwrite|data-N/records/(tables|snapshots))`)

var engineLimits = map[measure]float64{heapBytes: 256 << 20, fileBytes: 128 << 20, fileCount: 100}

// grownSince returns the figures that have grown too much.
func (c census) grownSince(earlier census) []figure {
	return slices.DeleteFunc(c.figures(), func(f figure) bool {
		if limit, ok := engineLimits[f.measure]; ok && engines.MatchString(f.kind) {
			return c[f] <= limit
		}
		allowed := earlier[f]
		if size := (figure{listBytes, f.kind}); earlier[size] > 0 { // a list may cost what it returns
			allowed *= max(1, c[size]/earlier[size])
		}
		if f.measure == heapBytes { // four standard deviations of the sampling
			allowed += 4 * math.Sqrt(heapSampleRate*(earlier[f]+c[f]))
		}
		return c[f] <= allowed*(1+f.share)+f.noise
	})
}
