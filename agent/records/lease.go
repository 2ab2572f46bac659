package records

import (
	"context"
	"net/url"
	"strconv"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// leaseOwnerPrefix, followed by a tenant and a lease number, is the key that proves the tenant's ownership of the lease.
//
// Lease numbers are global, so without this check a tenant could revoke the leases of others. The record expires with its lease.
const leaseOwnerPrefix = "leases/"

// grant creates a lease that this tenant owns.
func (c *Client) grant(ctx context.Context, ttl time.Duration) (durable.Lease, error) {
	lease, err := c.store.Grant(ctx, ttl)
	if err != nil {
		return 0, err
	}
	_, err = c.store.Apply(ctx, durable.Txn{Do: []durable.Write{{Key: c.leaseOwnerKey(lease), Lease: lease}}})
	return lease, err
}

// checkLease fails if the lease has ended or belongs to another tenant. The error does not reveal which.
func (c *Client) checkLease(ctx context.Context, lease durable.Lease) error {
	_, ok, err := c.store.Get(ctx, c.leaseOwnerKey(lease))
	if err == nil && !ok {
		err = yr.E("records", yr.ObjectNotFound, "lease %d has ended; ask for a new one", lease)
	}
	return err
}

func (c *Client) leaseOwnerKey(lease durable.Lease) string {
	return leaseOwnerPrefix + url.PathEscape(string(c.tenant)) + "/" + strconv.FormatUint(uint64(lease), 10)
}
