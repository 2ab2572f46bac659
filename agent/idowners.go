package agent

// Finds out whose an ID is. The node that has made it knows. What outlives that node is in the records: a moved or
// detached instance has its own record, and a node that drains stores the tenants of its sessions.

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/pkg/durable"
	"yr/pkg/peer"
	"yr/pkg/retry"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// askTenant and a tenant's name follow the ID in a bulk request. The ID's home responds with a referral to itself if the
// ID is that tenant's, with Unauthorized if it is another's, and with ObjectNotFound if it does not know.
const askTenant = "t"

const (
	// drainedPrefix is followed by a node's tag and random characters. The values have the format of the file of prefixes.
	drainedPrefix = "agent/prefixes/"
	drainedTTL    = 30 * 24 * time.Hour

	quickAnswer = time.Second      // after which the records are asked too
	slowAnswer  = 10 * time.Second // covers the restart of a daemon
	verdictTTL  = 2 * time.Second  // keeps a loop from asking other nodes about each of its objects
	maxVerdicts = 1000
)

// errUnknownID means that nobody knows an ID's tenant: the daemon has made it, or what it named has ended.
var errUnknownID = yr.E("session", yr.ObjectNotFound, "no session of this node has made the ID")

type question struct {
	prefix yr.Prefix
	tenant yr.Tenant
}

type verdict struct {
	err   error
	until time.Time
}

// Check implements route.Prefixes.
//
// hot: once for each ID of another session that a tenant's session uses.
func (p *prefixes) Check(id yr.ID, tenant yr.Tenant, isInstance bool) error {
	err := p.checkHere(id, tenant)
	if errors.Is(err, errUnknownID) {
		err = p.checkElsewhere(id, tenant, isInstance)
	}
	switch code := yr.CodeOf(err); {
	case err == nil, code == yr.ObjectNotFound && !p.strict: // then its owner says that there is no such thing
		return nil
	case code == yr.ObjectNotFound:
		return yr.E("session", yr.Unauthorized,
			"%s does not belong to tenant %s, has ended long ago, or the node that made it is gone", id, tenant)
	case code == yr.Unauthorized:
		return yr.E("session", yr.Unauthorized, "%s does not belong to tenant %s; use a token of the tenant that has made it", id, tenant)
	}
	return yr.E("session", yr.Unavailable, "it is not known whether %s belongs to tenant %s: %s; try again", id, tenant, yr.Reason(err))
}

func (p *prefixes) checkHere(id yr.ID, tenant yr.Tenant) error {
	known, _ := p.tenants.Load(id.Prefix())
	owner, _ := known.(yr.Tenant)
	return compareTenants(owner, tenant)
}

func compareTenants(owner, asker yr.Tenant) error {
	switch owner {
	case asker:
		return nil
	case "":
		return errUnknownID
	}
	return yr.E("session", yr.Unauthorized, "the ID belongs to another tenant")
}

func (p *prefixes) checkElsewhere(id yr.ID, tenant yr.Tenant, isInstance bool) error {
	q := question{id.Prefix(), tenant}
	p.mu.Lock()
	recent := p.verdicts[q]
	p.mu.Unlock()
	if !isInstance && time.Now().Before(recent.until) {
		return recent.err
	}
	err := p.ask(id, tenant)
	if err == nil {
		p.Record(id.Prefix(), tenant)
		p.Trim()
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.verdicts == nil || len(p.verdicts) >= maxVerdicts {
		p.verdicts = map[question]verdict{}
	}
	p.verdicts[q] = verdict{err, time.Now().Add(verdictTTL)}
	return err
}

func (p *prefixes) ask(id yr.ID, tenant yr.Tenant) error {
	err := p.askHome(id, tenant, quickAnswer)
	if err == nil || yr.CodeOf(err) == yr.Unauthorized {
		return err
	}
	owner, unread := p.storedOwner(id)
	if owner != "" {
		return compareTenants(owner, tenant)
	}
	if yr.CodeOf(err) != yr.ObjectNotFound {
		err = p.askHome(id, tenant, slowAnswer)
	}
	if yr.CodeOf(err) == yr.ObjectNotFound && unread != nil {
		return unread
	}
	return err
}

func (p *prefixes) askHome(id yr.ID, tenant yr.Tenant, timeout time.Duration) error {
	if p.others == nil || id.Tag() == p.tag {
		return errUnknownID
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	home, err := p.others.Locate(ctx, id.Tag()) // ObjectNotFound if the node is gone
	if err == nil {
		err = p.others.fetchWithRetry(ctx, home, id.String()+askTenant+string(tenant), func(int64) ([]byte, error) { return nil, errors.ErrUnsupported })
	}
	if _, confirmed := errors.AsType[peer.Referral](err); confirmed {
		return nil
	}
	return err
}

// storedOwner returns an ID's tenant by the records, or "".
func (p *prefixes) storedOwner(id yr.ID) (yr.Tenant, error) {
	if p.records == nil {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), slowAnswer)
	defer cancel()
	var kept wirepb.KeptInstance
	record, found, err := p.records.Get(ctx, keptPrefix+id.String())
	if err = cmp.Or(err, proto.Unmarshal(record.Value, &kept)); found || err != nil {
		return yr.Tenant(kept.GetJob().GetTenant()), err
	}
	for record, err := range durable.All(ctx, p.records, drainedPrefix+id.Tag().String()) {
		if err != nil {
			return "", err
		}
		for prefix, tenant := range parsePrefixes(record.Value) {
			if prefix == id.Prefix() {
				return tenant, nil
			}
		}
	}
	return "", nil
}

// storeWhileDraining stores the tenants of this node's IDs, because a drain hands their objects to other nodes.
// It stores nothing in a cluster that has no tenants.
func (a *Agent) storeWhileDraining(ctx context.Context) {
	const perRecord = 400 // keeps a record small enough for a listing
	p, stored := a.prefixes, map[yr.Prefix]bool{}
	for {
		if !a.draining.Load() {
			clear(stored)
			select {
			case <-ctx.Done():
				return
			case <-a.drainBegun:
			}
		}
		hasTenants := a.opt.Tokens != nil && len(a.opt.Tokens.Grants()) > 0
		fresh := slices.DeleteFunc(slices.Collect(maps.Keys(p.inUse())), func(prefix yr.Prefix) bool {
			tenant, known := p.tenants.Load(prefix)
			return !known || stored[prefix] || prefix.Tag() != p.tag || tenant == yr.DefaultTenant && !hasTenants
		})
		for part := range slices.Chunk(fresh, perRecord) {
			write := durable.Write{Key: drainedPrefix + p.tag.NewPrefix().String(), Value: p.lines(part...), TTL: drainedTTL}
			_, err := p.records.Apply(ctx, durable.Txn{Do: []durable.Write{write}})
			for _, prefix := range part {
				stored[prefix] = err == nil
			}
		}
		if !retry.Sleep(ctx, quickAnswer) {
			return
		}
	}
}
