package packages

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// A tenant sees the packages that it has uploaded. Tenants share a content-addressed package. If another name is taken, the
// tenant's package is stored under an alias. The empty tenant is an administrator, who uses stored URIs.

const aliasPrefix = "ds://_tenant-"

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
//
// The copy of a content-addressed package has a file for each tenant that has passed this check, so that the tenant's
// further workers start without the records.
func (s *Store) DirFor(ctx context.Context, tenant yr.Tenant, uri string, owner Owner) (string, error) {
	if !IsStored(uri) || tenant == "" {
		return s.dirOf(ctx, uri, owner)
	}
	permit := permitFile(s.copyFolder(uri, "", owner), tenant)
	if _, err := os.Stat(permit); err == nil {
		return s.dirOf(ctx, uri, owner)
	}
	stored, err := s.Resolve(ctx, tenant, uri)
	if err != nil {
		return "", err
	}
	p, err := s.head(ctx, stored)
	if err == nil {
		p.claims, err = s.claimsOf(ctx, p)
	}
	if err == nil && !p.claims[tenant] && !p.claims.public() {
		err = notUploaded(tenant, uri)
	}
	if err != nil {
		return "", asLoadError(err)
	}
	dir, err := s.dirOf(ctx, stored, owner)
	if err == nil && contentAddressed(stored) {
		_ = os.WriteFile(permit, nil, 0o600) // without it, the next worker is checked again
	}
	return dir, err
}

const permitPrefix = "tenant-"

func permitFile(folder string, tenant yr.Tenant) string {
	return filepath.Join(folder, fmt.Sprintf("%s%x", permitPrefix, sha256.Sum256([]byte(tenant))))
}

func notUploaded(tenant yr.Tenant, uri string) error {
	return yr.E("package "+uri, yr.ObjectNotFound, "tenant %s has not uploaded it; upload it", tenant)
}

// FindFor is Find among a tenant's packages. The result has the stored URI, also if the package is another tenant's.
func (s *Store) FindFor(ctx context.Context, tenant yr.Tenant, uri string) (Package, error) {
	stored, err := s.Resolve(ctx, tenant, uri)
	if err != nil {
		return Package{}, err
	}
	p, err := s.Find(ctx, stored)
	if err == nil && tenant != "" && !p.claims[tenant] {
		err = notUploaded(tenant, uri)
	}
	return p, err
}

// FindUploaded is FindFor for a client that skips its upload if the package is found. An administrator has to upload
// content that only tenants have uploaded, or other tenants' workers could not use it.
func (s *Store) FindUploaded(ctx context.Context, tenant yr.Tenant, uri string) (Package, error) {
	p, err := s.FindFor(ctx, tenant, uri)
	if err == nil && tenant == "" && contentAddressed(uri) && !p.claims.public() {
		err = yr.E("package "+uri, yr.ObjectNotFound, "only tenants have uploaded it; upload it, or name the tenant")
	}
	return p, err
}

// Uploader returns the tenant whose package an upload makes. caller is the tenant of the token, and named the tenant
// for which an administrator uploads. Other names than digests stay the administrator's, who knows no aliases.
func Uploader(caller, named yr.Tenant, uri string) yr.Tenant {
	namedByDigest := uri == "" || digestURI.MatchString(uri)
	if caller == "" && named != yr.DefaultTenant && namedByDigest {
		return named
	}
	return caller
}

// PutFor is Put among a tenant's packages.
func (s *Store) PutFor(ctx context.Context, tenant yr.Tenant, uri string, zip io.Reader) (Package, error) {
	if tenant == "" || uri == "" || digestURI.MatchString(uri) { // put verifies a digest
		return s.put(ctx, tenant, uri, zip)
	}
	if strings.HasPrefix(uri, aliasPrefix) {
		return Package{}, yr.E("upload a package", yr.ParamInvalid, "names that begin with %s are reserved; choose another", aliasPrefix)
	}
	old, err := s.FindFor(ctx, tenant, uri)
	switch {
	case err != nil && !errors.Is(err, yr.ObjectNotFound):
		return old, err
	case old.claims.only(tenant):
		uri = old.URI
	case old.URI != "":
		uri = aliasOf(tenant, uri)
	}
	return s.put(ctx, tenant, uri, zip)
}

// DeleteFor deletes a tenant's package, or only the tenant's claim if others have the package too.
func (s *Store) DeleteFor(ctx context.Context, tenant yr.Tenant, uri string) error {
	p, err := s.FindFor(ctx, tenant, uri)
	if err != nil {
		return err
	}
	if tenant == "" || p.claims.only(tenant) {
		return s.Delete(ctx, p.URI)
	}
	if err := s.checkUnneeded(p.URI); err != nil && !p.claims.public() { // the function may be this tenant's
		return err
	}
	claim, charge := uploadKey(p.URI, tenant), p.chargeKey(tenant)
	err = s.apply(ctx, durable.Write{Key: claim, Delete: true}, durable.Write{Key: charge, Delete: true})
	return yr.Wrap("delete package "+uri, yr.Communication, err)
}
