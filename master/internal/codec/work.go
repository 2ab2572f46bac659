package codec

// What is asked of the scheduler: rules of placement, labels, groups.

import (
	"cmp"
	"slices"
	"strings"

	"yr/master"
	"yr/master/masterpb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// Limits of one request.
const (
	MaxAffinities = 64
	MaxConditions = 64   // of one rule
	MaxValues     = 1024 // of one condition
	MaxOwnLabels  = 64   // of one instance
	MaxBundles    = 1024 // of one group
)

func work(r scheduler.Request) *masterpb.Work {
	m := &masterpb.Work{
		Id: r.ID[:], Need: Amounts(r.Need), Tenant: string(r.Tenant), Priority: clamp(r.Priority),
		Group: r.Group, Bundle: clamp(r.Bundle),
		RequiredInOrder: r.RequiredInOrder, PreferredInOrder: r.PreferredInOrder, PreferredOrFail: r.PreferredOrFail,
		Relaxed: clamp(r.Relaxed),
	}
	for _, a := range r.Affinities {
		rule := &masterpb.Affinity{Kind: count32(int(a.Kind)), Type: count32(int(a.Type))}
		for _, c := range a.Conditions {
			rule.Conditions = append(rule.Conditions, &masterpb.Condition{Label: c.Label, Operator: count32(int(c.Op)), Values: c.Values})
		}
		m.Affinities = append(m.Affinities, rule)
	}
	for _, l := range r.Labels {
		m.Labels = append(m.Labels, &masterpb.Count{Key: l.Key, Value: l.Value})
	}
	return m
}

func workOf(m *masterpb.Work) (r scheduler.Request, err error) {
	r = scheduler.Request{
		Tenant: yr.Tenant(m.GetTenant()), Priority: int(m.GetPriority()), Group: m.GetGroup(), Bundle: int(m.GetBundle()),
		RequiredInOrder: m.GetRequiredInOrder(), PreferredInOrder: m.GetPreferredInOrder(), PreferredOrFail: m.GetPreferredOrFail(),
		Relaxed: int(m.GetRelaxed()),
	}
	if r.ID, err = id(m.GetId()); err != nil {
		return r, err
	}
	if r.Need, err = Resources(m.GetNeed()); err != nil {
		return r, err
	}
	if len(m.GetAffinities()) > MaxAffinities {
		return r, malformed("%d rules about where it may go, at most %d are allowed", len(m.GetAffinities()), MaxAffinities)
	}
	for _, a := range m.GetAffinities() {
		rule := scheduler.Affinity{Kind: scheduler.Kind(a.GetKind()), Type: scheduler.AffinityType(a.GetType())}
		if len(a.GetConditions()) > MaxConditions {
			return r, malformed("a rule with %d conditions, at most %d are allowed", len(a.GetConditions()), MaxConditions)
		}
		for _, c := range a.GetConditions() {
			if len(c.GetValues()) > MaxValues {
				return r, malformed("a condition with %d values, at most %d are allowed", len(c.GetValues()), MaxValues)
			}
			rule.Conditions = append(rule.Conditions, scheduler.Condition{
				Label: c.GetLabel(), Op: scheduler.Operator(c.GetOperator()), Values: c.GetValues(),
			})
		}
		r.Affinities = append(r.Affinities, rule)
	}
	if len(m.GetLabels()) > MaxOwnLabels {
		return r, malformed("an instance with %d labels, at most %d are allowed", len(m.GetLabels()), MaxOwnLabels)
	}
	for _, l := range m.GetLabels() {
		label, err := labelOf(l)
		if err != nil {
			return r, err
		}
		r.Labels = append(r.Labels, label)
	}
	return r, nil
}

func labelOf(l *masterpb.Count) (scheduler.Label, error) {
	if len(l.GetKey()) > maxWord || len(l.GetValue()) > maxWord {
		return scheduler.Label{}, malformed("a label of an instance has more than %d bytes", maxWord)
	}
	return scheduler.Label{Key: l.GetKey(), Value: l.GetValue()}, nil
}

// running encodes the labels of a node's instances.
func running(labels map[scheduler.Label]int) []*masterpb.Count {
	list := make([]*masterpb.Count, 0, len(labels))
	for l, count := range labels {
		if count > 0 {
			list = append(list, &masterpb.Count{Key: l.Key, Value: l.Value, Count: count32(count)})
		}
	}
	slices.SortFunc(list, func(a, b *masterpb.Count) int {
		return cmp.Or(strings.Compare(a.Key, b.Key), strings.Compare(a.Value, b.Value))
	})
	return list[:min(len(list), master.MaxRunning)]
}

func runningOf(list []*masterpb.Count) (map[scheduler.Label]int, error) {
	if len(list) > master.MaxRunning {
		return nil, malformed("%d labels of instances, at most %d are allowed", len(list), master.MaxRunning)
	}
	labels := make(map[scheduler.Label]int, len(list))
	for _, l := range list {
		label, err := labelOf(l)
		if err != nil {
			return nil, err
		}
		if l.GetCount() > 0 {
			labels[label] = int(l.GetCount())
		}
	}
	return labels, nil
}

// Group encodes a question about several requests on behalf of the node local.
func Group(local yr.Node, g scheduler.Group) *masterpb.ScheduleGroupRequest {
	m := &masterpb.ScheduleGroupRequest{Local: string(local), Strategy: string(g.Strategy), Min: clamp(g.Min), Step: clamp(g.Step)}
	for _, r := range g.Bundles {
		m.Bundles = append(m.Bundles, work(r))
	}
	return m
}

// GroupRequest is the inverse of Group.
func GroupRequest(m *masterpb.ScheduleGroupRequest) (local yr.Node, g scheduler.Group, err error) {
	local = yr.Node(m.GetLocal())
	g = scheduler.Group{Strategy: scheduler.Strategy(m.GetStrategy()), Min: int(m.GetMin()), Step: int(m.GetStep())}
	if len(m.GetBundles()) > MaxBundles {
		return local, g, malformed("a group with %d bundles, at most %d are allowed", len(m.GetBundles()), MaxBundles)
	}
	for _, b := range m.GetBundles() {
		r, err := workOf(b)
		if err != nil {
			return local, g, err
		}
		g.Bundles = append(g.Bundles, r)
	}
	return local, g, nil
}

// GroupPlan encodes the scheduler's answer; neighbours are the encoded nodes that it names.
func GroupPlan(p scheduler.GroupPlan, neighbours [][]byte) *masterpb.ScheduleGroupResponse {
	m := &masterpb.ScheduleGroupResponse{
		Verdict: uint32(p.Verdict), Neighbours: neighbours, Code: int32(p.Code), Reason: p.Reason, //nolint:gosec // three verdicts
		Growth: growth(p.Growth),
	}
	for _, node := range p.Candidates {
		m.Candidates = append(m.Candidates, string(node))
	}
	for _, b := range p.Bundles {
		m.Bundles = append(m.Bundles, Plan(b, nil))
	}
	return m
}

// SchedulerGroupPlan is the inverse of GroupPlan, with the restriction of SchedulerPlan.
func SchedulerGroupPlan(m *masterpb.ScheduleGroupResponse) (p scheduler.GroupPlan, err error) {
	if m.GetVerdict() > uint32(scheduler.Never) {
		return p, malformed("verdict %d is unknown", m.GetVerdict())
	}
	p = scheduler.GroupPlan{Verdict: scheduler.Verdict(m.GetVerdict()), Code: yr.Code(m.GetCode()), Reason: m.GetReason()}
	p.Growth = growthOf(m.GetGrowth())
	for _, node := range m.GetCandidates() {
		p.Candidates = append(p.Candidates, yr.Node(node))
	}
	for _, b := range m.GetBundles() {
		plan, err := SchedulerPlan(b)
		if err != nil {
			return p, err
		}
		p.Bundles = append(p.Bundles, plan)
	}
	return p, nil
}
