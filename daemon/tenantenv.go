package daemon

// The variables that tenants' plain workers inherit.

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"yr/agent/launch/language"
	"yr/pkg/config"
)

var (
	indexVariable = regexp.MustCompile(`^(PIP|UV)_\w*INDEX(_URL)?$`)
	indexSetting  = regexp.MustCompile(`(?m)^index[-_]url\s*[=:]\s*(\S+)`)
	loginInURL    = regexp.MustCompile(`://[^/\s]+@`)
)

// tenantEnv removes the node's credentials from the workers' variables. The node's package index stays, without its login,
// because pip would otherwise install public packages of the same names.
func tenantEnv(env []string, s *config.Settings) (kept []string) {
	variables := language.ParseEnv(env)
	if index := usersIndex(variables); index != "" && variables["PIP_INDEX_URL"] == "" {
		kept = append(kept, "PIP_INDEX_URL="+loginInURL.ReplaceAllString(index, "://"))
	}
	for _, pair := range env {
		if name, value, _ := strings.Cut(pair, "="); !s.IsKeptFromTenants(name, value) {
			kept = append(kept, pair)
		} else if indexVariable.MatchString(name) && loginInURL.MatchString(value) {
			kept = append(kept, loginInURL.ReplaceAllString(pair, "://"))
		}
	}
	return kept
}

// usersIndex returns the index in the pip.conf of the node's user, which tenants cannot read, or "".
func usersIndex(env map[string]string) string {
	home := cmp.Or(env["HOME"], "/")
	configDir := cmp.Or(env["XDG_CONFIG_HOME"], filepath.Join(home, ".config"))
	for _, file := range []string{env["PIP_CONFIG_FILE"], configDir + "/pip/pip.conf", home + "/.pip/pip.conf"} {
		text, _ := os.ReadFile(file) // most are missing
		if found := indexSetting.FindSubmatch(text); found != nil {
			return string(found[1])
		}
	}
	return ""
}
