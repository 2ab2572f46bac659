package config

// The settings whose default depends on the cluster's edition. A node learns that edition when it joins, so Settings
// has the old defaults, and says which of them the edition may replace.

import (
	"maps"
	"net"
	"slices"
	"strings"

	"yr/pkg/edition"
	"yr/pkg/yr"
)

// overridingKeys are the keys that win over a rule of the edition unless they are empty.
var overridingKeys = map[string]edition.Rule{
	"values.fs.tls.from_token":                   edition.TLS,
	"values.fs.tls.enable":                       edition.TLS,
	"values.frontend.enable_function_token_auth": edition.LocalToken,
	"ds_worker.args.obs_https_enabled":           edition.BucketHTTPS,
	"values.containers.own_new_dirs":             edition.OwnNewDirs,
	"values.tenants.protection":                  edition.TenantFiles,
}

func (r *reader) edition() (named edition.Edition, overridden []edition.Rule) {
	named, err := edition.Parse(r.text("values", "edition"))
	if err != nil {
		r.fail(yr.Wrap("values.edition", yr.ParamInvalid, err))
	}
	for _, key := range slices.Sorted(maps.Keys(overridingKeys)) {
		if r.text(strings.Split(key, ".")...) != "" {
			overridden = append(overridden, overridingKeys[key])
		}
	}
	return named, overridden
}

// Overrides reports whether a setting decides about a rule, so that the edition does not.
func (s *Settings) Overrides(rule edition.Rule) bool { return slices.Contains(s.Overridden, rule) }

// LeavesToEdition reports whether a rule makes a difference on this node, and no setting decides about it.
func (s *Settings) LeavesToEdition(rule edition.Rule) bool {
	if s.Overrides(rule) {
		return false
	}
	runsFunctions, onNetwork := s.Data == nil, !net.ParseIP(s.HostIP).IsLoopback()
	switch rule {
	case edition.TLS:
		return runsFunctions && onNetwork
	case edition.LocalToken:
		isExposed := onNetwork || s.Ports.Public.Chosen
		return runsFunctions && isExposed && !s.Insecure
	case edition.BucketHTTPS:
		return s.SecondLevel.Bucket.Endpoint != ""
	case edition.OwnNewDirs:
		return len(s.Containers.WritableDirs) > 0
	default:
		return false
	}
}

// AsksLocalUsersForToken reports whether local HTTP requests need the token in a cluster of that edition. The node's
// own values.edition counts too, so that joining an older cluster does not open a node that was configured as closed.
func (s *Settings) AsksLocalUsersForToken(cluster edition.Edition) bool {
	hasRule := cluster.Has(edition.LocalToken) || s.Edition.Has(edition.LocalToken)
	return s.TokenAlways || hasRule && s.LeavesToEdition(edition.LocalToken)
}
