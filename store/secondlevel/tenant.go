package secondlevel

// The names of records say which tenant a value belongs to, so that the masters can count it without reading it.

import (
	"crypto/rand"
	"net/url"
	"strings"

	"yr/pkg/yr"
)

// TenantOfPath returns the tenant in SLOT/NAME, the end of the key of a head or value.
func TenantOfPath(path string) string {
	_, name, _ := strings.Cut(path, "/")
	return unfold(foldedTenant(name))
}

// TenantOfUpload returns the tenant in an upload's ID, which a slash may follow. IDs of release 0.2.0 have none.
func TenantOfUpload(id string) string {
	id, _, _ = strings.Cut(id, "/")
	_, tenant, _ := strings.Cut(id, ".")
	return unfold(tenant)
}

func newUploadID(k Key) string { return rand.Text() + "." + foldedTenant(fold(k.Name)) }

// foldedTenant reads a folded name: KEY for the default tenant, else TENANT$KEY. A hidden tenant ends with a zero byte.
func foldedTenant(name string) string {
	tenant, _, qualified := strings.Cut(name, "~24")
	if !qualified {
		return string(yr.DefaultTenant)
	}
	return strings.TrimSuffix(tenant, "~00")
}

func unfold(folded string) string {
	name, _ := url.PathUnescape(strings.ReplaceAll(folded, "~", "%"))
	return name
}
