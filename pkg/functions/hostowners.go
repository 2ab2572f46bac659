package functions

// The rule tenant-hosts. Visitors keep coming to a host, with their cookies, after its site has gone. So the host stays
// its tenant's for a while: no other tenant's token takes it, and no other tenant's wildcard site answers there.

import (
	"context"
	"slices"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

const (
	// formerHostsPrefix is followed by a host. The value is the tenant that has last given it up.
	formerHostsPrefix = "services/hosts/"
	formerHostDays    = 30
)

// IsRestricted reports whether a request may not take a wildcard, or a host or port that another tenant has had.
func (r *Registry) IsRestricted(ctx context.Context) bool {
	return r.opt.Restricted != nil && r.opt.Restricted(ctx)
}

// WildcardFor returns the site for a host that no site has, or nil.
func (r *Registry) WildcardFor(host string) *yr.Function {
	site := r.Site(yr.AnyHost)
	r.mu.Lock()
	former, wasTaken := r.formerHosts[host]
	r.mu.Unlock()
	if site != nil && wasTaken && former != tenantOf(site) {
		return nil
	}
	return site
}

func tenantOf(f *yr.Function) yr.Tenant {
	u, _ := yr.ParseURN(f.URN)
	return u.Tenant
}

// checkHostOwners fails if f takes a host that needs an administrator. A tenant keeps the hosts that it has.
func (r *Registry) checkHostOwners(ctx context.Context, f *yr.Function) error {
	for _, host := range f.Hosts {
		if site := r.Site(host); site != nil && tenantOf(site) == tenantOf(f) || !r.IsRestricted(ctx) {
			continue
		}
		if host == yr.AnyHost {
			return Invalid.Errorf("the host * gets the visitors of every other name, so it needs an administrator; "+
				"name your hosts, or have an administrator deploy once with --tenant %s", tenantOf(f))
		}
		former, found, err := r.opt.Records.Get(ctx, formerHostsPrefix+host)
		if err != nil {
			return err
		}
		if found && yr.Tenant(former.Value) != tenantOf(f) {
			return InUse.Errorf("host %s was another tenant's in the last %d days, and may still get its visitors; "+
				"choose another host, or have an administrator deploy once with --tenant %s", host, formerHostDays, tenantOf(f))
		}
	}
	return nil
}

// giveUpHosts records the hosts of a draft that are not among kept. It precedes the change, and does no harm if that fails.
func (r *Registry) giveUpHosts(ctx context.Context, draft *yr.Function, kept []string) error {
	var writes []durable.Write
	for _, host := range slices.Compact(slices.Sorted(slices.Values(draft.Hosts))) {
		if host != yr.AnyHost && !slices.Contains(kept, host) {
			value := []byte(tenantOf(draft))
			writes = append(writes, durable.Write{Key: formerHostsPrefix + host, Value: value, TTL: formerHostDays * 24 * time.Hour})
		}
	}
	if len(writes) == 0 || r.opt.KeepsHosts == nil || !r.opt.KeepsHosts() {
		return nil
	}
	_, err := r.opt.Records.Apply(ctx, durable.Txn{Do: writes})
	if yr.CodeOf(err) == yr.DiskFull { // deletions must work on a full disk
		r.opt.Log.Warn().Err(err).Strs("hosts", draft.Hosts).Msg("other tenants can take these hosts at once")
		return nil
	}
	return err
}

// noteFormerHosts applies changes of the records below formerHostsPrefix.
func (r *Registry) noteFormerHosts(events []durable.Event, replaceAll bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if replaceAll {
		r.formerHosts = map[string]yr.Tenant{}
	}
	for _, e := range events {
		if host := strings.TrimPrefix(e.Key, formerHostsPrefix); e.Deleted {
			delete(r.formerHosts, host)
		} else {
			r.formerHosts[host] = yr.Tenant(e.Value)
		}
	}
}
