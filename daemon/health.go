package daemon

// The node's health, for the readiness probe, `yr health`, `yr doctor` and the alert rules. It uses only local state, so it is available
// when no other node responds.

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"yr/pkg/certs"
	"yr/pkg/yr"
)

// clusterFinding returns the problem with this node's cluster membership, or nil.
func (d *Daemon) clusterFinding() *yr.Finding {
	f := &yr.Finding{Check: "cluster", Problem: true}
	states, anyReachable := d.client.MasterStates()
	switch joined := d.client.Joined(); {
	case !joined && anyReachable:
		f.Found = "no master leads: a majority of the masters is down, or cannot be reached from here (" + states + ")"
		f.Advice = "start the missing masters or repair the network; if they are lost for good, see docs/disaster-recovery.md"
	case !joined:
		f.Found = "this node is cut off from its cluster: no master answers (" + states + ")"
		f.Advice = "check that the masters run and that this machine reaches them; the node rejoins by itself"
	case d.masters == nil:
		return nil
	case !leadership{d.masters}.hasLeader():
		f.Found = "this master gets no heartbeats from a leader"
		f.Advice = "if this lasts, check that the other masters run and reach " + address(d.plan.Settings.HostIP, d.plan.Settings.Ports.Bus)
	case !d.masters.votes(d.plan.Settings.NodeID):
		f.Problem, f.Found = false, "this master does not vote yet, and cannot stand in for another"
		f.Advice = "wait until it has caught up; a second master votes once there is a third. See `yr masters list`"
	default:
		return nil
	}
	return f
}

func (l leadership) hasLeader() bool {
	_, known := l.Leader()
	return known
}

// notReady returns the reason why the readiness probe fails; empty if it passes.
func (d *Daemon) notReady() string {
	if d.stopping.Load() {
		return "this node is stopping"
	}
	if f := d.clusterFinding(); f != nil {
		return f.Found
	}
	return ""
}

func (d *Daemon) health() yr.Health {
	h := yr.Health{Reason: d.notReady(), Findings: []yr.Finding{}}
	h.Ready = h.Reason == ""
	if f := d.clusterFinding(); f != nil {
		h.Findings = append(h.Findings, *f)
	}
	h.Findings = append(h.Findings, d.backups.findings()...)
	h.Findings = append(h.Findings, certs.Check(d.plan.Settings.Certificates(), time.Now())...)
	return h
}

// healthMetrics exports the same facts for Prometheus.
func (d *Daemon) healthMetrics() prometheus.Gatherer {
	r := prometheus.NewRegistry()
	gauge := func(name, help string, labels prometheus.Labels, value func() float64) {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: labels}, value))
	}
	flag := func(name, help string, is func() bool) {
		gauge(name, help, nil, func() float64 {
			if is() {
				return 1
			}
			return 0
		})
	}
	flag("yr_node_joined", "1 while the leader acknowledges this node's heartbeats.", d.client.Joined)
	if d.masters != nil {
		flag("yr_master_has_leader", "1 while this master leads, or hears from the leader.", func() bool { return leadership{d.masters}.hasLeader() })
		flag("yr_master_votes", "1 if this master counts toward the majority.", func() bool { return d.masters.votes(d.plan.Settings.NodeID) })
	}
	seen := map[string]bool{} // a self-signed certificate may be its own authority
	for _, u := range d.plan.Settings.Certificates() {
		if seen[u.File] {
			continue
		}
		seen[u.File] = true
		gauge("yr_certificate_expiry_timestamp_seconds", "When a certificate file expires; 0 if it cannot be read.", prometheus.Labels{"file": u.File}, func() float64 {
			details, _ := u.Expiry()
			return float64(max(details.Ends.Unix(), 0))
		})
	}
	return r
}
