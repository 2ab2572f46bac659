package keys

// Tenants' shares of the table and of the queue of write-backs.

import (
	"bytes"

	"yr/pkg/yr"
)

// TenantName returns the tenant in an internal name, also for a hidden key. It is empty for the default tenant.
//
// hot: every key that is written.
func TenantName(name []byte) []byte {
	end := max(0, bytes.IndexByte(name, '$'))
	if end > 0 && name[end-1] == 0 {
		end--
	}
	return name[:end]
}

// TenantOf returns the tenant that pays for the key with an internal name.
func TenantOf(name []byte) yr.Tenant {
	if tenant := TenantName(name); len(tenant) > 0 {
		return yr.Tenant(tenant)
	}
	return yr.DefaultTenant
}

// exceedsShare reports whether a write would grow the keys of a tenant that has no room.
func (n *Node) exceedsShare(key []byte, r, old *Record, exists bool) bool {
	grows := !exists || len(r.Value) > len(old.Value)
	return grows && n.mayGrow != nil && !n.mayGrow(key, !r.Object.IsZero())
}

// countSaving counts a value that begins or ends to wait for the second level.
func (as *asking) countSaving(key []byte, delta int) {
	as.saving += delta
	as.writeBacks.Add(TenantOf(key), int64(delta))
}

// admitWriteBack fails if a write would be written back, and its tenant's share of the queue is full.
func (as *asking) admitWriteBack(op string, tenant yr.Tenant, mode yr.WriteMode) error {
	if mode == yr.WriteThrough || !as.durable(uint8(mode)) {
		return nil
	}
	return yr.Wrap(op, yr.WriteBackFull, as.writeBacks.Admit(TenantOf([]byte(tenant+"$")), 1))
}
