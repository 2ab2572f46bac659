package daemon

// Reports on free space and on the size of the records: for `yr status`, `yr health` and Prometheus.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"yr/pkg/space"
	"yr/pkg/yr"
)

const (
	storageProtocol = "storage" // what uses your disk?
	storageTimeout  = time.Second
	// maxStorageRows of records, and of quotas, fit into one message between nodes.
	maxStorageRows = 100
	// quotaWarningPercent of a quota make a finding.
	quotaWarningPercent = 90
)

func (d *Daemon) ownStorage() yr.Storage {
	rows, complete := d.budget.Usage()
	quotas := d.budget.Quotas()
	return yr.Storage{
		Disks: []yr.Disk{d.space.Detailed()}, Partial: !complete,
		Records: rows[:min(len(rows), maxStorageRows)], Quotas: quotas[:min(len(quotas), maxStorageRows)],
	}
}

// clusterStorage asks all masters. Those that are down, or of an older release, are left out.
func (d *Daemon) clusterStorage(ctx context.Context) yr.Storage {
	all := yr.Storage{Disks: []yr.Disk{}, Records: []yr.RecordUsage{}, Quotas: []yr.StoredQuota{}}
	if d.records == nil {
		return all
	}
	addresses := d.voters()
	responses := make([]yr.Storage, len(addresses))
	var asking sync.WaitGroup
	for i, at := range addresses {
		asking.Go(func() {
			if d.budget != nil && at == d.address() {
				responses[i] = d.ownStorage()
				return
			}
			_ = d.caller.askMaster(ctx, at, storageProtocol, storageTimeout, struct{}{}, &responses[i])
		})
	}
	asking.Wait()
	for _, r := range responses {
		if needsCounts := len(all.Disks) == 0 || all.Partial; needsCounts && len(r.Disks) > 0 {
			all.Records, all.Quotas, all.Partial = r.Records, r.Quotas, r.Partial
		}
		all.Disks = append(all.Disks, r.Disks...)
	}
	slices.SortFunc(all.Disks, func(a, b yr.Disk) int { return cmp.Compare(a.Node, b.Node) })
	return all
}

func (d *Daemon) spaceFindings() (findings []yr.Finding) {
	const advice = "delete data or enlarge the disk; `yr status` shows what uses it, and docs/disaster-recovery.md has the steps"
	add := func(problem bool, disk yr.Disk, effect string) {
		findings = append(findings, yr.Finding{Check: "space", Problem: problem, Found: space.Describe(disk) + effect, Advice: advice})
	}
	const refusing = ", so the cluster refuses writes that add data"
	switch own := d.space.Status(); {
	case own.IsFull() && d.budget != nil:
		add(true, d.space.Detailed(), refusing)
	case d.space.Low():
		add(false, d.space.Detailed(), ", so this node refuses spilling, images, containers, environments and durable streams")
	}
	if d.budget == nil {
		return findings
	}
	if full := d.budget.FullVoter(); full != nil {
		add(true, *full, refusing)
	}
	for _, q := range d.budget.Quotas() {
		if q.Used*100 > q.Limit*quotaWarningPercent {
			findings = append(findings, yr.Finding{
				Check:  "space",
				Found:  fmt.Sprintf("tenant %s stores %s of its quota of %s", q.Tenant, yr.FormatBytes(q.Used), yr.FormatBytes(q.Limit)),
				Advice: "delete data of the tenant, or run `yr tenants quota " + string(q.Tenant) + " max_stored_mb=VALUE`",
			})
		}
	}
	return findings
}

func (d *Daemon) spaceMetrics() ([]*dto.MetricFamily, error) {
	r := prometheus.NewRegistry()
	gauge := func(name, help string, labels ...string) (set func(value int64, labels ...string)) {
		g := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, labels)
		r.MustRegister(g)
		return func(value int64, labels ...string) {
			for i, label := range labels {
				labels[i] = strings.ToValidUTF8(label, "?")
			}
			g.WithLabelValues(labels...).Set(float64(value))
		}
	}
	disk := d.space.Detailed()
	gauge("yr_disk_size_bytes", "Size of the file system of the data directory.")(disk.Total)
	gauge("yr_disk_free_bytes", "Free space of that file system.")(disk.Free)
	gauge("yr_disk_reserve_bytes", "Free space below which writes that add records are refused.")(disk.Reserve)
	setUsed := gauge("yr_disk_used_bytes", "Space that each kind of files takes on that file system.", "kind")
	for _, part := range disk.Parts {
		setUsed(part.Bytes, part.Kind)
	}
	if d.budget == nil {
		return r.Gather()
	}
	setSize := gauge("yr_records_bytes", "Size of the keys and values of the records.", "kind", "tenant")
	if rows, complete := d.budget.Usage(); complete {
		for _, row := range rows {
			setSize(row.Bytes, row.Kind, string(row.Tenant))
		}
	}
	setQuota := gauge("yr_records_quota_bytes", "Bytes of records that a tenant may store.", "tenant")
	for _, q := range d.budget.Quotas() {
		setQuota(q.Limit, string(q.Tenant))
	}
	return r.Gather()
}
