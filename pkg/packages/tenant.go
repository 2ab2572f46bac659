package packages

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// A tenant sees the packages that it has uploaded. Tenants share a content-addressed package. If another name is taken, the
// tenant's package is stored under an alias. The empty tenant is an administrator, who uses stored URIs.

const (
	uploadsPrefix = "access/packages/" // key: URI, a space, TENANT; value: the zip's SHA-256, plus firstSuffix if the upload created the package
	firstSuffix   = " first"
	aliasPrefix   = "ds://_tenant-"
	claimTTL      = 365 * 24 * time.Hour
)

// claim says whether a tenant has uploaded a package, whether it is the only uploader, and whether another tenant has created it.
type claim struct{ uploaded, alone, foreign bool }

func uploadKey(uri string, tenant yr.Tenant) string {
	return uploadsPrefix + uri + " " + string(tenant)
}

// aliasOf has a fixed length, because a name and a tenant together may be too long for a URI.
func aliasOf(tenant yr.Tenant, uri string) string {
	sum := sha256.Sum256([]byte(uploadKey(uri, tenant)))
	return fmt.Sprintf("%s%x.zip", aliasPrefix, sum[:16])
}

// Resolve returns the alias of a URI if the tenant has a package there, and the URI itself otherwise.
func (s *Store) Resolve(ctx context.Context, tenant yr.Tenant, uri string) (string, error) {
	if tenant == "" || !IsStored(uri) || digestURI.MatchString(uri) {
		return uri, nil
	}
	p, err := s.head(ctx, aliasOf(tenant, uri))
	if errors.Is(err, yr.ObjectNotFound) {
		return uri, nil
	}
	return p.URI, err
}

// DirFor is Dir for a tenant's worker, which may use the packages of its tenant and of administrators.
// It may also use any package whose digest it knows, so that such a worker starts without the records.
func (s *Store) DirFor(ctx context.Context, tenant yr.Tenant, uri, job string) (string, error) {
	if !IsStored(uri) || digestURI.MatchString(uri) || rayURI.MatchString(uri) {
		return s.Dir(ctx, uri, job)
	}
	stored, err := s.Resolve(ctx, tenant, uri)
	if err != nil {
		return "", err
	}
	p, err := s.head(ctx, stored)
	if err != nil {
		return "", asLoadError(err)
	}
	c, err := s.claimOf(ctx, tenant, p)
	if err != nil {
		return "", err
	}
	if c.foreign && !c.uploaded {
		return "", asLoadError(notUploaded(tenant, uri))
	}
	return s.Dir(ctx, stored, job)
}

func notUploaded(tenant yr.Tenant, uri string) error {
	return yr.E("package "+uri, yr.ObjectNotFound, "tenant %s has not uploaded it; upload it", tenant)
}

// claimOf returns a tenant's claim on an existing package.
func (s *Store) claimOf(ctx context.Context, tenant yr.Tenant, p Package) (c claim, _ error) {
	if tenant == "" {
		return claim{uploaded: true, alone: true}, nil
	}
	others := false
	for r, err := range durable.All(ctx, s.opt.Records, uploadKey(p.URI, "")) {
		if err != nil {
			return c, yr.Wrap("package "+p.URI, yr.Communication, err)
		}
		switch sum, wasFirst := strings.CutSuffix(string(r.Value), firstSuffix); {
		case sum != p.SHA256: // a record of an earlier package with this name
		case r.Key == uploadKey(p.URI, tenant):
			c.uploaded, c.alone = true, wasFirst
		default:
			others, c.foreign = true, c.foreign || wasFirst
		}
	}
	c.alone = c.alone && !others
	return c, nil
}

// FindFor is Find among a tenant's packages. The result has the stored URI.
func (s *Store) FindFor(ctx context.Context, tenant yr.Tenant, uri string) (Package, error) {
	p, _, err := s.findClaim(ctx, tenant, uri)
	return p, err
}

// findClaim returns another tenant's package together with ObjectNotFound.
func (s *Store) findClaim(ctx context.Context, tenant yr.Tenant, uri string) (p Package, c claim, _ error) {
	stored, err := s.Resolve(ctx, tenant, uri)
	if err == nil {
		p, err = s.Find(ctx, stored)
	}
	if err == nil {
		c, err = s.claimOf(ctx, tenant, p)
	}
	if err == nil && !c.uploaded {
		err = notUploaded(tenant, uri)
	}
	return p, c, err
}

// PutFor is Put among a tenant's packages.
func (s *Store) PutFor(ctx context.Context, tenant yr.Tenant, uri string, zip io.Reader) (Package, error) {
	const op = "upload a package"
	if tenant == "" {
		return s.Put(ctx, uri, zip)
	}
	if strings.HasPrefix(uri, aliasPrefix) {
		return Package{}, yr.E(op, yr.ParamInvalid, "names that begin with %s are reserved; choose another", aliasPrefix)
	}
	old, c, err := s.findClaim(ctx, tenant, uri)
	if err != nil && !errors.Is(err, yr.ObjectNotFound) {
		return old, err
	}
	mark := firstSuffix
	switch {
	case old.URI == "" || c.alone:
		uri = cmp.Or(old.URI, uri)
	case digestURI.MatchString(uri): // Put verifies the content
		mark = ""
	default:
		uri = aliasOf(tenant, uri)
	}
	p, err := s.Put(ctx, uri, zip)
	if err != nil {
		return p, err
	}
	_, err = s.opt.Records.Apply(ctx, durable.Txn{Do: []durable.Write{{Key: uploadKey(p.URI, tenant), Value: []byte(p.SHA256 + mark), TTL: claimTTL}}})
	return p, yr.Wrap(op, yr.Communication, err)
}

// DeleteFor deletes a tenant's package, or only the tenant's claim if others have the package too.
func (s *Store) DeleteFor(ctx context.Context, tenant yr.Tenant, uri string) error {
	p, c, err := s.findClaim(ctx, tenant, uri)
	if err == nil && c.alone {
		err = s.Delete(ctx, p.URI)
	}
	if err != nil || tenant == "" {
		return err
	}
	return yr.Wrap("delete package "+uri, yr.Communication, durable.Delete(ctx, s.opt.Records, uploadKey(p.URI, tenant)))
}
