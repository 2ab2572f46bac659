package config

// The settings that keep tenants' plain workers from the node's files and credentials.

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"yr/pkg/yr"
)

// Protection has those of values.tenants.
type Protection struct {
	Method                                  string // auto, users, landlock or none; empty: as the edition says
	ReadableDirs, WritableDirs, HiddenPaths []string

	Groups map[yr.Tenant][]string // the names or numbers of each tenant's further groups
}

func (r *reader) protection() Protection {
	key := func(name string) []string { return []string{"values", "tenants", name} }
	paths := func(name string) []string {
		list := r.texts(key(name)...)
		for _, path := range list {
			if !filepath.IsAbs(path) || filepath.Clean(path) == "/" {
				r.fail(wrong(key(name), path, "an absolute path other than /"))
			}
		}
		return list
	}
	method := r.text(key("protection")...)
	if !slices.Contains([]string{"", "auto", "users", "landlock", "none"}, method) {
		r.fail(wrong(key("protection"), method, "auto, users, landlock or none"))
	}
	groups := map[yr.Tenant][]string{}
	for _, entry := range r.texts(key("groups")...) {
		name, group, _ := strings.Cut(entry, "=")
		tenant := yr.Tenant(name)
		if !tenant.IsValid() || tenant == yr.DefaultTenant || group == "" {
			r.fail(wrong(key("groups"), entry, `TENANT=GROUP for a tenant other than default, as in ["lab=video"]`))
		}
		groups[tenant] = append(groups[tenant], group)
	}
	return Protection{method, paths("readable_dirs"), paths("writable_dirs"), paths("hidden_paths"), groups}
}

var (
	credentialName = regexp.MustCompile(`(?i)^(AWS|AZURE)_|SECRET|PASS(WORD|PHRASE|WD)|CREDENTIAL|` +
		`(TOKEN|KEY)(_|$)|(^|_)(AUTH|HEADERS|DSN|JWT|PASS|KUBECONFIG)(_|$)|._PWD$`)
	passwordInValue = regexp.MustCompile(`(?i)://[^/\s]+@|password=`)
	textSetting     = regexp.MustCompile(`([\w-]+)["']?\s*=[\s\[]*["'\d]`)
)

// IsKeptFromTenants reports whether a variable of the node looks like a credential, and was not configured for workers.
func (s *Settings) IsKeptFromTenants(name, value string) bool {
	return s.WorkerEnv[name] == "" && (credentialName.MatchString(name) || passwordInValue.MatchString(value))
}

// MayHoldCredential reports whether the text of a configuration file seems to have a credential, also in a comment.
func MayHoldCredential(text string) bool {
	return passwordInValue.MatchString(text) || slices.ContainsFunc(textSetting.FindAllStringSubmatch(text, -1),
		func(setting []string) bool { return credentialName.MatchString(setting[1]) || IsSecret(setting[1]) })
}
