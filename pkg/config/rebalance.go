package config

import "time"

// Rebalance says when work and data move between nodes without a drain.
type Rebalance struct {
	Interval time.Duration // between two rounds of moving instances and actors by load; 0 disables that

	Overflow bool // a node that has refused memory gives large values to other nodes

	Memory      bool          // large values also move before a node is full
	SourceUsage float64       // the fraction of its memory from which a node gives values away
	UsageGap    float64       // by how much the fraction of the receiving node must be lower
	Timeout     time.Duration // for the receiving node's response
}

func (r *reader) rebalance() Rebalance {
	fraction := func(name string) float64 {
		key := []string{"ds_worker", "args", name}
		percent := r.number(key...)
		if percent < 1 || percent > 100 {
			r.fail(wrong(key, r.text(key...), "a percentage from 1 to 100"))
		}
		return percent / 100
	}
	s := Rebalance{
		Overflow: r.truth("values", "rebalance", "overflow"),
		Memory:   r.truth("ds_worker", "args", "enable_memory_rebalance"),
		Timeout:  30 * time.Second,
	}
	if r.truth("values", "rebalance", "enable") {
		s.Interval = time.Duration(r.atLeast(1, "values", "rebalance", "interval_seconds") * float64(time.Second))
	}
	if s.Memory {
		s.SourceUsage, s.UsageGap = fraction("rebalance_source_usage_percent"), fraction("rebalance_usage_gap_percent")
		s.Timeout = time.Duration(r.atLeast(1, "ds_worker", "args", "rebalance_task_report_grace_ms")) * time.Millisecond
	}
	return s
}
