package packages

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"strings"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/durable"
	"yr/pkg/packages"
	"yr/pkg/yr"
)

// Packages have one namespace in the cluster, and two tenants may upload the same zip. A tenant's token sees
// the packages that its tenant has uploaded. It replaces or deletes only those that nobody else has uploaded.

const (
	uploadsPrefix = "access/packages/" // key: URI, a space, TENANT; value: the zip's SHA-256, plus firstSuffix if the upload created the package
	firstSuffix   = " first"
	claimTTL      = 365 * 24 * time.Hour
)

// claim says whether a tenant has uploaded a package, and whether it is the only uploader.
type claim struct{ uploaded, alone bool }

func uploadKey(uri string, tenant yr.Tenant) string {
	return uploadsPrefix + uri + " " + string(tenant)
}

// claimOf returns the caller's claim on an existing package.
func (h handler) claimOf(ctx context.Context, p packages.Package) (c claim, _ error) {
	tenant := httpapi.CallerTenant(ctx)
	if tenant == "" {
		return claim{true, true}, nil
	}
	others := false
	for r, err := range durable.All(ctx, h.records, uploadKey(p.URI, "")) {
		if err != nil {
			return c, yr.Wrap("package "+p.URI, yr.Communication, err)
		}
		switch sum, wasFirst := strings.CutSuffix(string(r.Value), firstSuffix); {
		case sum != p.SHA256: // a record of an earlier package with this name
		case r.Key == uploadKey(p.URI, tenant):
			c = claim{true, wasFirst}
		default:
			others = true
		}
	}
	c.alone = c.alone && !others
	return c, nil
}

// find hides a package that the tenant has not uploaded, so that the tenant's client uploads it.
func (h handler) find(ctx context.Context, uri string) (p packages.Package, c claim, err error) {
	if p, err = h.store.Find(ctx, uri); err == nil {
		c, err = h.claimOf(ctx, p)
	}
	if err == nil && !c.uploaded {
		err = yr.E("package "+uri, yr.ObjectNotFound, "tenant %s has not uploaded it; upload it", httpapi.CallerTenant(ctx))
	}
	return p, c, err
}

// save stores a package, and notes the tenant that uploaded it.
func (h handler) save(ctx context.Context, uri string, zip io.Reader) (packages.Package, error) {
	tenant := httpapi.CallerTenant(ctx)
	if tenant == "" {
		return h.store.Put(ctx, uri, zip)
	}
	old, c, err := h.find(ctx, uri)
	if err != nil && !errors.Is(err, yr.ObjectNotFound) {
		return old, err
	}
	mark, same := firstSuffix, &sameZip{zip: zip, want: old.SHA256, sum: sha256.New()}
	if old.SHA256 != "" && !c.alone {
		mark, zip = "", same
	}
	p, err := h.store.Put(ctx, uri, zip)
	if same.differs {
		return p, httpapi.WrongTenant(tenant, "package", uri)
	} else if err != nil {
		return p, err
	}
	_, err = h.records.Apply(ctx, durable.Txn{Do: []durable.Write{{Key: uploadKey(p.URI, tenant), Value: []byte(p.SHA256 + mark), TTL: claimTTL}}})
	return p, yr.Wrap("upload a package", yr.Communication, err)
}

// remove deletes a package, or only the tenant's claim if others have it too.
func (h handler) remove(ctx context.Context, uri string) error {
	tenant := httpapi.CallerTenant(ctx)
	if tenant == "" {
		return h.store.Delete(ctx, uri)
	}
	_, c, err := h.find(ctx, uri)
	if err == nil && c.alone {
		err = h.store.Delete(ctx, uri)
	}
	if err != nil {
		return err
	}
	return yr.Wrap("delete package "+uri, yr.Communication, durable.Delete(ctx, h.records, uploadKey(uri, tenant)))
}

// sameZip fails at its end unless it had the wanted content.
type sameZip struct {
	zip     io.Reader
	want    string
	sum     hash.Hash
	differs bool
}

func (s *sameZip) Read(p []byte) (int, error) {
	n, err := s.zip.Read(p)
	s.sum.Write(p[:n])
	if errors.Is(err, io.EOF) && hex.EncodeToString(s.sum.Sum(nil)) != s.want {
		s.differs, err = true, errors.New("it differs from the package of that name")
	}
	return n, err
}
