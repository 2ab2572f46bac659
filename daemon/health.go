package daemon

// The node's health, for the readiness probe, `yr health`, `yr doctor` and the alert rules. It uses only local state, so it is available
// when no other node responds.

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"yr/master"
	"yr/pkg/certs"
	"yr/pkg/checksum"
	"yr/pkg/clustertime"
	"yr/pkg/yr"
)

// clusterFinding returns the problem with this node's cluster membership, or nil.
func (d *Daemon) clusterFinding() *yr.Finding {
	if stall := d.stallFinding(); stall != nil {
		return stall
	}
	f := &yr.Finding{Check: "cluster", Problem: true}
	states, anyReachable := d.client.MasterStates()
	unreachable := d.client.Unreachable()
	switch joined := d.client.Joined(); {
	case unreachable != "":
		f.Found, f.Advice = unreachable, master.UnreachableAdvice
	case !joined && anyReachable:
		f.Found = "no master leads: a majority of the masters is down, or cannot be reached from here (" + states + ")"
		f.Advice = "start the missing masters or repair the network; if they are lost for good, see docs/disaster-recovery.md"
	case !joined && d.client.OtherClusterResponds():
		f.Found = "this node's cluster has been replaced: a master of another cluster responds in its place (" + states + ")"
		f.Advice = "to join the new cluster, run `yr stop` and start this node with that cluster's token"
	case !joined:
		f.Found = "this node is cut off from its cluster: no master answers (" + states + "); the masters may be down"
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
	h.Findings = append(h.Findings, outageFindings(d.client.Slots(), d.isMaster)...)
	h.Findings = append(h.Findings, d.missingMasterFindings()...)
	h.Findings = append(h.Findings, d.addressFindings()...)
	h.Findings = append(h.Findings, keyFindings(d.agent.KeyLosses(), time.Now())...)
	h.Findings = append(h.Findings, lagFindings(d.clock.LastLag(), time.Now())...)
	h.Findings = append(h.Findings, lostGroupFindings(d.client.Slots())...)
	h.Findings = append(h.Findings, d.spaceFindings()...)
	h.Findings = append(h.Findings, d.shareFindings()...)
	h.Findings = append(h.Findings, d.poolFindings()...)
	h.Findings = append(h.Findings, d.counterFindings()...)
	h.Findings = append(h.Findings, d.settings.findings()...)
	h.Findings = append(h.Findings, d.backups.findings()...)
	h.Findings = append(h.Findings, d.restored.findings()...)
	h.Findings = append(h.Findings, certs.Check(d.plan.Settings.Certificates(), time.Now())...)
	h.Findings = append(h.Findings, d.acme.Findings()...)
	return h
}

// lossShownFor is how long a loss of keys is part of a node's health.
const lossShownFor = 24 * time.Hour

func keyFindings(l yr.KeyLosses, now time.Time) (findings []yr.Finding) {
	add := func(count uint64, what string) {
		if count > 0 && now.Sub(l.Last) < lossShownFor {
			findings = append(findings, yr.Finding{
				Check:  "keys",
				Found:  fmt.Sprintf("%d %s (last loss: %s)", count, what, l.Last.Format(time.RFC3339)),
				Advice: "write the keys again, with write-through if they must survive this; `yr nodes` shows which nodes failed",
			})
		}
	}
	add(l.Slots, fmt.Sprintf("of %d key slots were lost with all their nodes, and kept only the keys on disk", yr.Slots))
	add(l.Values, "large values of keys were lost with their node")
	if l.AwaitingHolder > 0 {
		findings = append(findings, yr.Finding{
			Check: "keys", Found: fmt.Sprintf("%d large values of this node's keys wait for a new second holder", l.AwaitingHolder),
			Advice: "if this lasts, add a node or free shared memory; until then the loss of one node can lose them",
		})
	}
	return findings
}

func lagFindings(lag *clustertime.Lag, now time.Time) []yr.Finding {
	if lag == nil || now.Sub(lag.Noticed) >= lossShownFor {
		return nil
	}
	return []yr.Finding{{
		Check: "keys",
		Found: fmt.Sprintf("older keys expire %v late, because no running node could tell this master how long it was down "+
			"(noticed: %s)", lag.By.Round(time.Second), lag.Noticed.Format(time.RFC3339)),
		Advice: "delete the keys that must end on time, or give them a new time to live; three masters avoid this",
	}}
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
	r.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "yr_network_checksum_mismatches_total", Help: "How often this daemon has received damaged bytes and rejected them.",
	}, func() float64 { return float64(checksum.Mismatches()) }))
	flag("yr_node_joined", "1 while the leader acknowledges this node's heartbeats.", d.client.Joined)
	flag("yr_node_reachable", "0 while the leader cannot connect to this node.", func() bool { return d.client.Unreachable() == "" })
	gauge("yr_cluster_unreachable_nodes", "Nodes that send no heartbeats and are not given up yet.", nil, func() float64 {
		return float64(len(unreachableNodes(d.client.Slots())))
	})
	gauge("yr_key_slots_offline", "Key slots whose nodes are all unreachable.", nil, func() float64 {
		return float64(offlineSlots(d.client.Slots()))
	})
	if d.masters != nil {
		flag("yr_master_has_leader", "1 while this master leads, or hears from the leader.", func() bool { return leadership{d.masters}.hasLeader() })
		flag("yr_disk_stalled", "1 while a sync of this master's disk is overdue.", func() bool { return d.diskState().Stalled > 0 })
		r.MustRegister(d.stall.syncs)
		flag("yr_master_votes", "1 if this master counts toward the majority.", func() bool { return d.masters.votes(d.plan.Settings.NodeID) })
	}
	d.registerCounters(r)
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
