package controller

import (
	"context"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"yr/workloads/tasks"
)

var (
	labels        = []string{"project", "function"}
	waitingMetric = prometheus.NewDesc("yr_tasks_waiting", "Tasks that wait for a worker, their time, their turn or an event.", labels, nil)
	runningMetric = prometheus.NewDesc("yr_tasks_running", "Tasks that workers have.", labels, nil)
	oldestMetric  = prometheus.NewDesc("yr_tasks_oldest_waiting_seconds", "Age of the oldest task that waits for a worker.", labels, nil)
)

var warningKind = regexp.MustCompile(`^[A-Za-z]{0,32}`)

type metrics struct {
	queued, started       *prometheus.HistogramVec
	ended, failed, warned *prometheus.CounterVec
}

// meters caches the metrics of one function that every invocation updates.
type meters struct {
	queued, started prometheus.Observer
	succeeded       prometheus.Counter
}

func newMetrics() metrics {
	times := func(name, help string) *prometheus.HistogramVec {
		return prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: name, Help: help, Buckets: prometheus.ExponentialBuckets(0.001, 4, 12)}, labels)
	}
	counts := func(name, help, by string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"project", "function", by})
	}
	return metrics{
		queued:  times("yr_tasks_queue_seconds", "From the start of a task until a worker was handed it."),
		started: times("yr_tasks_start_seconds", "From the start of a task until its first attempt began."),
		ended:   counts("yr_tasks_ended_total", "Tasks that have ended.", "state"),
		failed:  counts("yr_tasks_failed_attempts_total", "Attempts that did not succeed.", "outcome"),
		warned:  counts("yr_tasks_warnings_total", "Warnings that a task may not replay correctly.", "kind"),
	}
}

func (m metrics) all() []*prometheus.MetricVec {
	return []*prometheus.MetricVec{m.queued.MetricVec, m.started.MetricVec, m.ended.MetricVec, m.failed.MetricVec, m.warned.MetricVec}
}

// forgetFunctions deletes the metrics of a deleted version's functions, unless another version has them.
func (c *Controller) forgetFunctions(deleted *tasks.Version) {
	others := c.Catalog.Versions(deleted.Project)
	for _, f := range deleted.Functions {
		if !slices.ContainsFunc(others, func(v *tasks.Version) bool { return v.Function(f.Name) != nil }) {
			for _, vec := range c.metrics.all() {
				vec.DeletePartialMatch(prometheus.Labels{"project": f.Project, "function": f.Name})
			}
		}
	}
}

func (m metrics) observe(q *queue, old, v *tasks.Invocation) {
	project, name := q.function.Project, q.function.Name
	if q.meters == nil {
		q.meters = &meters{
			m.queued.WithLabelValues(project, name), m.started.WithLabelValues(project, name), m.ended.WithLabelValues(project, name, string(tasks.Succeeded)),
		}
	}
	for _, text := range v.Warnings {
		if !slices.Contains(old.Warnings, text) {
			m.warned.WithLabelValues(project, name, warningKind.FindString(text)).Inc()
		}
	}
	a, added := v.Last(), len(v.Attempts)-len(old.Attempts)
	if len(v.Attempts) == 1 && added == 1 {
		q.meters.queued.Observe(a.Created.Since(v.Created))
	}
	if len(v.Attempts) == 1 && added >= 0 && a.Wakes == 0 && a.Started != old.Last().Started {
		q.meters.started.Observe(a.Started.Since(v.Created))
	}
	if a.Ended != 0 && a.Outcome != tasks.Succeeded && a.Outcome != tasks.Asleep && (added == 1 || added == 0 && old.State == tasks.Running) {
		m.failed.WithLabelValues(project, name, string(a.Outcome)).Inc()
	}
	switch {
	case v.Ended == 0 || v.State == old.State:
	case v.State == tasks.Succeeded:
		q.meters.succeeded.Inc()
	default:
		m.ended.WithLabelValues(project, name, string(v.State)).Inc()
	}
}

// load sums up all versions of a function.
type load struct {
	open, running int
	oldest        tasks.Seconds
}

func (c *Controller) loads() (map[[2]string]*load, error) {
	all := map[[2]string]*load{}
	of := func(q *queue) *load {
		name := [2]string{q.function.Project, q.function.Name}
		if all[name] == nil {
			all[name] = new(load)
		}
		return all[name]
	}
	for _, q := range c.Catalog.queues {
		l := of(q)
		l.open += q.stats.Open
		if !c.Catalog.isPaused(q) && q.fill() {
			l.oldest = max(l.oldest, c.clusterNow.Since(q.oldest().Sequence()))
		}
	}
	for id := range c.running {
		of(c.Catalog.queues[id.Queue()]).running++
	}
	return all, nil
}

// Totals counts the open invocations of the projects that this master owns.
func (el *Elector) Totals() (waiting, running int) {
	for shard := range Unsharded + 1 {
		if c := el.Controller(shard); c != nil {
			busy := c.runningTotal.Load()
			waiting += int(max(0, c.openTotal.Load()-busy))
			running += int(busy)
		}
	}
	return waiting, running
}

// Describe implements prometheus.Collector.
func (*Elector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector. A master reports only the projects that it owns.
func (el *Elector) Collect(to chan<- prometheus.Metric) {
	var wg sync.WaitGroup
	for shard := range Unsharded + 1 {
		if c := el.Controller(shard); c != nil {
			wg.Go(func() { c.collect(to) })
		}
	}
	wg.Wait()
}

func (c *Controller) collect(to chan<- prometheus.Metric) {
	for _, vec := range c.metrics.all() {
		vec.Collect(to)
	}
	ctx, cancel := context.WithTimeout(c.ctx, 3*time.Second)
	defer cancel()
	loads, _ := call(ctx, c, c.loads) // the gauges are omitted while the records are unavailable
	for name, l := range loads {
		to <- prometheus.MustNewConstMetric(waitingMetric, prometheus.GaugeValue, float64(l.open-l.running), name[:]...)
		to <- prometheus.MustNewConstMetric(runningMetric, prometheus.GaugeValue, float64(l.running), name[:]...)
		to <- prometheus.MustNewConstMetric(oldestMetric, prometheus.GaugeValue, l.oldest, name[:]...)
	}
}
