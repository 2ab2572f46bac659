package agent

// Connects access.Owners with other nodes, the records and drains.

import (
	"cmp"
	"context"
	"errors"

	"google.golang.org/protobuf/proto"

	"yr/pkg/access"
	"yr/pkg/peer"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// askTenant and a tenant's name follow the ID in a bulk request. The ID's home responds with a referral to itself if the
// ID is that tenant's, with Unauthorized if it is another's, and with ObjectNotFound if it does not know.
const askTenant = "t"

// Owners knows the tenants of IDs.
func (a *Agent) Owners() *access.Owners { return a.owners }

// newOwners takes a nil cluster on a standalone node.
func (a *Agent) newOwners(tag yr.Tag, cluster *others) *access.Owners {
	opt := access.Options{Tag: tag, Records: a.opt.Records, Log: a.opt.Log, StoredInstance: a.storedTenant}
	opt.InUse = func() map[yr.Prefix]bool { return a.router.PrefixesInUse() }
	if cluster != nil {
		opt.AskHome = cluster.askHome
	}
	return access.New(opt)
}

func (o *others) askHome(ctx context.Context, id yr.ID, tenant yr.Tenant) error {
	home, err := o.Locate(ctx, id.Tag()) // ObjectNotFound if the node is gone
	if err == nil {
		noBytes := func(int64) ([]byte, error) { return nil, errors.ErrUnsupported }
		err = o.fetchWithRetry(ctx, home, id.String()+askTenant+string(tenant), noBytes)
	}
	if _, confirmed := errors.AsType[peer.Referral](err); confirmed {
		return nil
	}
	return err
}

func (a *Agent) storedTenant(ctx context.Context, id yr.ID) (yr.Tenant, error) {
	var kept wirepb.KeptInstance
	record, _, err := a.opt.Records.Get(ctx, keptPrefix+id.String())
	err = cmp.Or(err, proto.Unmarshal(record.Value, &kept))
	return yr.Tenant(kept.GetJob().GetTenant()), err
}

func (a *Agent) storeWhileDraining(ctx context.Context) {
	hasTenants := func() bool { return a.opt.Tokens != nil && len(a.opt.Tokens.Grants()) > 0 }
	for ctx.Err() == nil {
		a.owners.StoreWhile(ctx, a.draining.Load, hasTenants)
		select {
		case <-ctx.Done():
		case <-a.drainBegun:
		}
	}
}
