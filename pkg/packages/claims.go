package packages

import (
	"context"
	"strings"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// A claim is the record that a tenant has uploaded a package. It has the package's lease, so both end together.
// A package without claims is an administrator's. So is one with a claim of the empty tenant.

const (
	uploadsPrefix = "access/packages/" // key: URI, a space, TENANT; value: the zip's SHA-256
	firstSuffix   = " first"           // follows the SHA-256 if the upload created the package; nodes up to 0.2.0 need it
)

// claims are those of one package.
type claims map[yr.Tenant]bool

// public reports whether an administrator has uploaded the package, so that the workers of every tenant may use it.
func (c claims) public() bool { return len(c) == 0 || c[""] }

// only reports whether the package is that of one tenant alone.
func (c claims) only(tenant yr.Tenant) bool { return len(c) == 1 && c[tenant] }

func uploadKey(uri string, tenant yr.Tenant) string {
	return uploadsPrefix + uri + " " + string(tenant)
}

func (p Package) claim(tenant yr.Tenant, suffix string) durable.Write {
	return durable.Write{Key: uploadKey(p.URI, tenant), Value: []byte(p.SHA256 + suffix), Lease: p.lease}
}

// claimsOf reads the claims of a package, and attaches them to its lease. A claim has another lease after concurrent
// uploads, and has none if a node up to 0.2.0 has written it, with a lifetime of a year.
func (s *Store) claimsOf(ctx context.Context, p Package) (claims, error) {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	found, prefix := claims{}, uploadKey(p.URI, "")
	var attach []durable.Write
	fromOlderNode := false
	for r, err := range durable.All(ctx, s.opt.Records, prefix) {
		if err != nil {
			return nil, yr.Wrap("package "+p.URI, yr.Communication, err)
		}
		suffix, current := strings.CutPrefix(string(r.Value), p.SHA256)
		if !current { // a claim of an earlier package with this name
			continue
		}
		tenant := yr.Tenant(strings.TrimPrefix(r.Key, prefix))
		found[tenant] = true
		fromOlderNode = fromOlderNode || r.Lease == 0
		if r.Lease != p.lease {
			attach = append(attach, p.claim(tenant, suffix))
		}
	}
	// Those nodes did not record an administrator's upload of the same content, on which deployed work may depend.
	if fromOlderNode && contentAddressed(p.URI) && !found.public() {
		found[""] = true
		attach = append(attach, p.claim("", ""))
	}
	if len(attach) == 0 {
		return found, nil
	}
	return found, yr.Wrap("package "+p.URI, yr.Communication, s.apply(ctx, attach...))
}

// addClaim records a further upload of a package that Find has returned.
func (s *Store) addClaim(ctx context.Context, tenant yr.Tenant, p Package) error {
	if p.claims[tenant] || tenant == "" && p.claims.public() {
		return nil
	}
	writes := []durable.Write{p.claim(tenant, "")}
	if len(p.claims) == 0 { // it remains an administrator's
		writes = append(writes, p.claim("", ""))
	}
	return s.apply(ctx, writes...)
}
