package usage

import (
	"cmp"
	"math"
	"slices"
	"time"

	dto "github.com/prometheus/client_model/go"

	"yr/pkg/yr"
)

// The history of services is made from the frontend's metrics, so it adds nothing to the cost of a request.

const (
	// TrafficRetention is how long the history of a service is.
	TrafficRetention = 15 * time.Minute
	recent           = time.Minute
)

// Load describes the requests that ended in a period.
type Load struct {
	Rate   float64 `json:"rate"`   // requests per second
	Errors float64 `json:"errors"` // per second, with a status of 500 or above
	P50    float64 `json:"p50"`    // seconds, estimated from a histogram
	P99    float64 `json:"p99"`
}

// Point is the Load of the Interval that ended at a time.
type Point struct {
	At time.Time `json:"at"`
	Load
}

// Traffic is the load of one version of a service on one node.
type Traffic struct {
	URN     string  `json:"urn"`
	Node    yr.Node `json:"node"`
	Minute  Load    `json:"minute"`           // the last minute
	History []Point `json:"points,omitempty"` // intervals without requests are left out
}

type service struct {
	bounds  []float64 // of the histogram's buckets
	total   tally
	history []tally
}

// tally counts requests.
type tally struct {
	at               time.Time
	requests, errors float64
	within           []float64 // requests that took at most each bound
}

func (t *tally) add(other tally, sign float64) {
	t.requests += sign * other.requests
	t.errors += sign * other.errors
	if t.within == nil {
		t.within = make([]float64, len(other.within))
	}
	for i, n := range other.within {
		t.within[i] += sign * n
	}
}

// Traffic lists the wanted versions that had requests in the last TrafficRetention, ordered by URN.
// With onlyActive, it lists those that had requests in the last minute.
func (r *Recorder) Traffic(wanted func(yr.URN) bool, withHistory, onlyActive bool) (list []Traffic) {
	r.mu.Lock()
	defer r.mu.Unlock()
	from := time.Now().Truncate(Interval).Add(-recent)
	for urn, s := range r.services {
		if len(s.history) == 0 || onlyActive && !s.history[len(s.history)-1].at.After(from) {
			continue
		}
		if u, err := yr.ParseURN(urn); err != nil || !wanted(u) {
			continue
		}
		traffic, minute := Traffic{URN: urn, Node: r.machine.Node}, tally{}
		for _, t := range s.history {
			if t.at.After(from) {
				minute.add(t, 1)
			}
			if withHistory {
				traffic.History = append(traffic.History, Point{t.at, s.load(t, Interval)})
			}
		}
		traffic.Minute = s.load(minute, recent)
		list = append(list, traffic)
	}
	slices.SortFunc(list, func(a, b Traffic) int { return cmp.Compare(a.URN, b.URN) })
	return list
}

func (r *Recorder) sampleServices(now time.Time) {
	families, err := r.options.Requests.Gather()
	if err != nil {
		return // the next sample includes these requests
	}
	current := totals(families)
	r.mu.Lock()
	defer r.mu.Unlock()
	for urn, s := range current {
		fresh := tally{at: now}
		fresh.add(s.total, 1)
		// A total that has fallen belongs to a service that was removed and deployed again.
		if old := r.services[urn]; old != nil && old.total.requests <= s.total.requests {
			fresh.add(old.total, -1)
			s.history = old.history
		}
		if fresh.requests > 0 || fresh.errors > 0 {
			s.history = append(s.history, fresh)
		}
		r.services[urn] = s
	}
	for urn, s := range r.services {
		s.history = slices.DeleteFunc(s.history, func(t tally) bool { return now.Sub(t.at) >= TrafficRetention })
		if current[urn] == nil && !r.options.Exists(urn) {
			delete(r.services, urn)
		}
	}
}

func totals(families []*dto.MetricFamily) map[string]*service {
	all := map[string]*service{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			urn := label(m, "function_name")
			s := cmp.Or(all[urn], &service{})
			all[urn] = s
			switch family.GetName() {
			case "function_invocations_total":
				if label(m, "http_code") >= "500" {
					s.total.errors += m.GetCounter().GetValue()
				}
			case "function_invocation_duration_seconds":
				s.total.requests = float64(m.GetHistogram().GetSampleCount())
				for _, b := range m.GetHistogram().GetBucket() {
					s.bounds = append(s.bounds, b.GetUpperBound())
					s.total.within = append(s.total.within, float64(b.GetCumulativeCount()))
				}
			}
		}
	}
	return all
}

func label(m *dto.Metric, name string) string {
	for _, l := range m.GetLabel() {
		if l.GetName() == name {
			return l.GetValue()
		}
	}
	return ""
}

func (s *service) load(t tally, period time.Duration) Load {
	return Load{
		Rate: round(t.requests/period.Seconds(), 1e3), Errors: round(t.errors/period.Seconds(), 1e3),
		P50: s.quantile(t, 0.5), P99: s.quantile(t, 0.99),
	}
}

// quantile interpolates within a bucket. Beyond the last bucket it is that bucket's bound.
func (s *service) quantile(t tally, q float64) float64 {
	if t.requests == 0 {
		return 0
	}
	rank, low, below := q*t.requests, 0.0, 0.0
	for i, n := range t.within {
		if n >= rank {
			return round(low+(s.bounds[i]-low)*(rank-below)/(n-below), 1e6)
		}
		low, below = s.bounds[i], n
	}
	return low
}

func round(x, scale float64) float64 { return math.Round(x*scale) / scale }
