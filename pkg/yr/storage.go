package yr

// Views of what uses the disks of a cluster.

import "fmt"

// Storage describes the masters' disks and the contents of the records.
type Storage struct {
	Disks   []Disk        `json:"disks"`             // of the masters that respond, by node
	Records []RecordUsage `json:"records"`           // the largest first
	Quotas  []StoredQuota `json:"quotas"`            // by tenant
	Partial bool          `json:"partial,omitempty"` // the master is still counting after its start
}

// Disk describes the file system that holds a node's data directory. Sizes are in bytes.
type Disk struct {
	Node    Node       `json:"node"`
	Path    string     `json:"path"`
	Total   int64      `json:"total"`
	Free    int64      `json:"free"`
	Reserve int64      `json:"reserve"`
	Parts   []DiskPart `json:"parts,omitempty"` // the largest first
}

// IsFull reports whether writes that add records are refused.
func (d Disk) IsFull() bool { return d.Free < d.Reserve }

// DiskPart is the space that one kind of files takes.
type DiskPart struct {
	Kind  string `json:"kind"`
	Bytes int64  `json:"bytes"`
}

// RecordUsage is the size of one tenant's records of one kind: their keys and values, before compression.
type RecordUsage struct {
	Kind    string `json:"kind"`
	Tenant  Tenant `json:"tenant,omitempty"` // empty if the records count for no tenant
	Bytes   int64  `json:"bytes"`
	Records int64  `json:"records"`
}

// StoredQuota is a tenant's quota of stored bytes, and its use.
type StoredQuota struct {
	Tenant Tenant `json:"tenant"`
	Used   int64  `json:"used"`
	Limit  int64  `json:"limit"`
}

// FormatBytes formats a number of bytes for people, as in "1.5GiB".
func FormatBytes[N int64 | uint64](n N) string {
	const units = "KMGT"
	if n < 1024 {
		return fmt.Sprintf("%dB", n)
	}
	v, u := float64(n)/1024, 0
	for v >= 1024 && u < len(units)-1 {
		v, u = v/1024, u+1
	}
	if v >= 100 { // %g would write 1000 with an exponent
		return fmt.Sprintf("%.0f%ciB", v, units[u])
	}
	return fmt.Sprintf("%.3g%ciB", v, units[u])
}
