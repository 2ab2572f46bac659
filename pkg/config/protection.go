package config

// The settings that keep tenants' plain workers from the node's files and credentials.

import (
	"path/filepath"
	"regexp"
	"slices"
)

// Protection has those of values.tenants.
type Protection struct {
	Method                                  string // auto, users, landlock or none; empty: as the edition says
	ReadableDirs, WritableDirs, HiddenPaths []string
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
	return Protection{method, paths("readable_dirs"), paths("writable_dirs"), paths("hidden_paths")}
}

var (
	credentialName = regexp.MustCompile(`(?i)^(AWS|AZURE)_|SECRET|PASS(WORD|PHRASE|WD)|CREDENTIAL|` +
		`(TOKEN|KEY)(_|$)|(^|_)(AUTH|HEADERS|DSN|JWT|PASS|KUBECONFIG)(_|$)|._PWD$`)
	passwordInValue = regexp.MustCompile(`(?i)://[^/\s]+@|password=`)
)

// IsKeptFromTenants reports whether a variable of the node looks like a credential, and was not configured for workers.
func (s *Settings) IsKeptFromTenants(name, value string) bool {
	return s.WorkerEnv[name] == "" && (credentialName.MatchString(name) || passwordInValue.MatchString(value))
}
