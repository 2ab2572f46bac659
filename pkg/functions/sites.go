package functions

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"yr/pkg/yr"
)

// A site is a web application with host names. The public port serves it at / for requests to those hosts.

const maxHosts = 100 // of one function

var hostName = regexp.MustCompile(`^[a-z0-9_-]{1,63}(\.[a-z0-9_-]{1,63})*$`)

func checkHosts(f *yr.Function) error {
	if len(f.Hosts) > 0 && f.Kind != yr.KindService || len(f.Hosts) > maxHosts {
		return fmt.Errorf("it has %d hosts; a web application may have up to %d", len(f.Hosts), maxHosts)
	}
	for _, host := range f.Hosts {
		if host != yr.AnyHost && !hostName.MatchString(host) {
			return fmt.Errorf("host is %.80q; write a name such as shop.example.com, without scheme, port or path, or %s for every name", host, yr.AnyHost)
		}
	}
	return nil
}

// Site returns the draft that has a host name, or nil. If two drafts claimed the name concurrently, the lower URN wins.
func (r *Registry) Site(host string) (site *yr.Function) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range r.sites {
		if slices.Contains(f.Hosts, host) && (site == nil || f.URN < site.URN) {
			site = f
		}
	}
	return site
}

// validate runs Check, and fails if another function has one of the host names.
func (r *Registry) validate(ctx context.Context, f *yr.Function) error {
	for _, host := range f.Hosts {
		if other := r.Site(host); other != nil && other.URN != f.URN {
			return InUse.Errorf("host %s leads to %s; deploy that without it first, or undeploy it", host, other.URN)
		}
	}
	if err := Check(f); err != nil {
		return err
	}
	return r.checkHostOwners(ctx, f)
}
