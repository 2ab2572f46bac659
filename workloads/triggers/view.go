package triggers

// What operators see of triggers.

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// List shows the triggers of an application, or with an empty name those of a tenant, or without a tenant all.
func (t *Triggers) List(ctx context.Context, tenant yr.Tenant, application string) ([]appspec.TriggerView, error) {
	prefix := specsPrefix
	switch {
	case application != "":
		prefix = ID{Tenant: cmp.Or(tenant, yr.DefaultTenant), Application: application}.key(specsPrefix)
	case tenant != "":
		prefix += string(tenant) + "/"
	}
	records, err := t.store.all(ctx, prefix)
	views := make([]appspec.TriggerView, len(records))
	for i, r := range records {
		var s Spec
		if err := json.Unmarshal(r.Value, &s); err != nil {
			return nil, yr.Wrap("read record "+r.Key, yr.Deserialization, err)
		}
		if views[i], err = t.view(ctx, &s); err != nil {
			return nil, err
		}
	}
	return views, err
}

// Get shows a trigger, or fails with InstanceNotFound.
func (t *Triggers) Get(ctx context.Context, id ID) (appspec.TriggerView, error) {
	var s Spec
	if at, err := t.store.get(ctx, id.key(specsPrefix), &s); err != nil || at == 0 {
		return appspec.TriggerView{}, cmp.Or(err, id.notFound())
	}
	return t.view(ctx, &s)
}

func (id ID) notFound() error {
	return yr.E("trigger "+id.String(), yr.InstanceNotFound, "tenant %s has none of this name; see `yr triggers list`", id.Tenant)
}

func (t *Triggers) view(ctx context.Context, s *Spec) (v appspec.TriggerView, err error) {
	reported, stored := status{Lag: -1}, state{}
	if _, err := t.store.get(ctx, s.ID.key(statusPrefix), &reported); err != nil {
		return v, err
	}
	if _, err := t.store.get(ctx, s.ID.key(statesPrefix), &stored); err != nil {
		return v, err
	}
	v = appspec.TriggerView{
		Tenant: s.ID.Tenant, Application: s.ID.Application, Name: s.ID.Name,
		Source: s.redact(s.Trigger.Describe()), Target: describeTarget(&s.Trigger),
		Node: reported.Node, Lag: reported.Lag, Error: reported.Error, Messages: stored.Messages,
	}
	v.DeadLetters, err = t.store.keptLetters(ctx, s.ID, stored.DeadLetters)
	return v, err
}

func describeTarget(t *appspec.Trigger) string {
	if t.Task != "" {
		return "task " + t.Task
	}
	var actions []string
	for _, sink := range t.Sinks {
		actions = append(actions, strings.TrimPrefix(sink.System+"/", "/")+sink.Actor+"."+sink.Method)
	}
	return "actor " + strings.Join(actions, ", ")
}

// checkKnown accepts a trigger that a release has removed, because its dead letters stay.
func (t *Triggers) checkKnown(ctx context.Context, id ID) error {
	for _, prefix := range []string{specsPrefix, statesPrefix} {
		if at, err := t.store.get(ctx, id.key(prefix), new(struct{})); err != nil || at != 0 {
			return err
		}
	}
	return id.notFound()
}

// DeadLetters returns the dead letters after a number, the oldest first.
func (t *Triggers) DeadLetters(ctx context.Context, id ID, after uint64, limit int) (list appspec.TriggerDeadLetters, _ error) {
	if err := t.checkKnown(ctx, id); err != nil {
		return list, err
	}
	page, err := t.store.page(ctx, id.key(lettersPrefix)+"/", id.letterKey(after+1), limit)
	list.Items, list.More = make([]appspec.TriggerDeadLetter, len(page.Records)), page.More
	for i, r := range page.Records {
		if err := json.Unmarshal(r.Value, &list.Items[i]); err != nil {
			return list, yr.Wrap("read record "+r.Key, yr.Deserialization, err)
		}
	}
	return list, err
}

// meter is an owner's last report, for the metrics.
type meter struct {
	status
	messages, deadLetters uint64
}

var (
	lagMetric      = describe("yr_trigger_lag", "Messages that wait in a trigger's source.")
	failingMetric  = describe("yr_trigger_failing", "1 while an error keeps a trigger from reading.")
	messagesMetric = describe("yr_trigger_messages_total", "Messages that a trigger has taken from its source.")
	lettersMetric  = describe("yr_trigger_dead_letters", "Dead letters of a trigger that are not discarded.")
)

func describe(name, help string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, []string{"tenant", "trigger"}, nil)
}

// Describe implements prometheus.Collector.
func (t *Triggers) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{lagMetric, failingMetric, messagesMetric, lettersMetric} {
		to <- d
	}
}

// Collect implements prometheus.Collector for the triggers that this node owns.
func (t *Triggers) Collect(to chan<- prometheus.Metric) {
	for key, value := range t.meters.Range {
		id, m := key.(ID), value.(meter)
		send := func(d *prometheus.Desc, kind prometheus.ValueType, n float64) {
			to <- prometheus.MustNewConstMetric(d, kind, n, string(id.Tenant), id.String())
		}
		if m.Lag >= 0 {
			send(lagMetric, prometheus.GaugeValue, float64(m.Lag))
		}
		send(failingMetric, prometheus.GaugeValue, float64(min(len(m.Error), 1)))
		send(messagesMetric, prometheus.CounterValue, float64(m.messages))
		send(lettersMetric, prometheus.GaugeValue, float64(m.deadLetters))
	}
}
