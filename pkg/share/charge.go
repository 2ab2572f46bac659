package share

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"yr/pkg/yr"
)

// ChargesPrefix is followed by KIND/TENANT/ID/BYTES. Such a record has no value. It makes the masters count bytes for
// a tenant that are stored under keys without a tenant, and it is deleted together with them.
const ChargesPrefix = "charges/"

// The kinds of charges.
const (
	Upload      = "packages/"
	JobOutput   = "jobs/"
	AsyncCall   = "calls/"
	AsyncResult = "results/"
)

// ChargeKey returns the key of a charge.
func ChargeKey(kind string, tenant yr.Tenant, id any, bytes int64) string {
	return fmt.Sprintf("%s%s%s/%v/%d", ChargesPrefix, kind, url.PathEscape(string(tenant)), id, bytes)
}

// Charged returns the bytes in the key of a charge, and 0 for any other key.
func Charged(key string) int64 {
	if !strings.HasPrefix(key, ChargesPrefix) {
		return 0
	}
	bytes, _ := strconv.ParseInt(key[strings.LastIndexByte(key, '/')+1:], 10, 64)
	return bytes
}
