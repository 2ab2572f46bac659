package config

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"slices"

	"yr/pkg/quota"
	"yr/pkg/textfile"
	"yr/pkg/yr"
)

// Tenants has the settings that bound tenants.
type Tenants struct {
	Quotas map[yr.Tenant]quota.Limits // nil: there is no file
}

func (r *reader) tenants() (t Tenants) {
	path := r.text("function_master", "args", "quota_config_file")
	if path == "" {
		return t
	}
	text, err := textfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		r.noEffect("function_master.args.quota_config_file", "there is no file "+path+", so this node sets no quotas")
		return t
	}
	if err == nil {
		t.Quotas, err = quota.Parse(text)
		var compact bytes.Buffer
		_ = json.Compact(&compact, text) // Parse reports the error
		r.quotaFile = compact.String()
	}
	if err != nil {
		r.fail(yr.E("read the quotas", yr.ParamInvalid, "%s (--quota_config_file): %v; docs/security.md shows the format", path, err))
	}
	for _, tenant := range slices.Sorted(maps.Keys(t.Quotas)) {
		if !tenant.IsValid() { // no error, because earlier releases started with such a file
			r.warn("%s (--quota_config_file): %.140q is not a tenant's name, so its quota limits no token; "+
				"use up to 128 letters, digits and _.@-, and list each tenant, as there are no wildcards", path, tenant)
		}
	}
	return t
}
