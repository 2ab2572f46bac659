package config

import (
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"
)

// A setting that promises protection or durability and gives none is never accepted in silence.
// Warnings name keys, and no value that may be a secret.

func (r *reader) warn(format string, args ...any) {
	r.warnings = append(r.warnings, fmt.Sprintf(format, args...))
}

const dataArgs = "ds_worker.args."

func (r *reader) noEffect(key, instead string) {
	if r.c.dscli {
		key = strings.Replace(key, dataArgs, "--", 1)
	}
	r.warn("%s%s has no effect: %s", r.c.locations.prefix(key), key, instead)
}

// unused warns about the given keys of a table if they are enabled.
func (r *reader) unused(instead, table string, names ...string) {
	for _, name := range names {
		if !isOff(r.text(strings.Split(table+name, ".")...)) {
			r.noEffect(table+name, instead)
		}
	}
}

// promises lists the words that make an unknown key look like protection or durability, with the setting to use instead.
var promises = []struct {
	words   *regexp.Regexp
	instead string
}{
	{regexp.MustCompile(`(?i)tls|ssl|https|cert|crypt|curve|cipher|scc`), "values.fs.tls.enable encrypts the cluster, values.frontend.ssl_enable the frontend"},
	{regexp.MustCompile(`(?i)auth|token|jwt|iam|passw|secret|secur|access_key|allow|deny|whitelist|public`),
		"values.token, values.frontend.enable_function_token_auth, values.frontend.public_port and values.allowed_users say who may do what"},
	{regexp.MustCompile(`(?i)(\b|_|f)sync|durab|persist|replica|backup|snapshot|recover|data.dir|wal.dir`),
		"values.data_dir, several masters (--masters) and `yr backup` keep data"},
	{regexp.MustCompile(`(?i)quota|isolat|sandbox|oom`), "use values.limits and values.containers"},
}

func promised(key string) (instead string) {
	for _, p := range promises {
		if p.words.MatchString(key) {
			return p.instead
		}
	}
	return ""
}

// warnOfKeys warns about the keys that the user has set and that never have an effect.
func (r *reader) warnOfKeys(at string, chosen map[string]any) {
	for _, name := range slices.Sorted(maps.Keys(chosen)) {
		key := at + name
		if below, ok := chosen[name].(map[string]any); ok {
			r.warnOfKeys(key+".", below)
			continue
		}
		value := fmt.Sprint(chosen[name])
		if e, ok := Explain(key); ok {
			if e.warns(value, r.c.dscli) {
				r.noEffect(key, e.Advice)
			}
		} else if instead := promised(key); instead != "" && !isOff(value) {
			r.noEffect(key, "yr has no such setting; "+instead)
		}
	}
}

// warnOfTLS, warnOfAccess and warnOfStorage warn about keys that other settings make ineffective.
func (r *reader) warnOfTLS(s *Settings) {
	https := s.FrontendTLS.Enabled || s.MetaTLS.Enabled
	switch {
	case !https:
		r.unused("nothing is encrypted; set values.fs.tls.enable=true", "values.fs.tls.", r.changedFiles("values", "fs", "tls")...)
	case !s.TLS.Enabled && !net.ParseIP(s.HostIP).IsLoopback():
		r.warn("ssl_enable covers only its own port: the node's others have the same routes in plain HTTP; values.fs.tls.enable=true covers all")
	}
	if !s.EtcdTLS.Enabled {
		const instead = `etcd's members use certificates made from the token, or yours with values.etcd.auth_type="TLS"`
		r.unused(instead, "values.etcd.", "auth_type")
		r.unused(instead, "values.etcd.auth.", r.changedFiles("values", "etcd", "auth")...)
	}
	if !r.c.dscli {
		return
	}
	if r.text("ds_worker", "args", "etcd_address") == "" {
		r.unused("there is no --etcd_address; --system_secret_key keeps strangers out", dataArgs, "enable_etcd_auth", "etcd_username", "etcd_password")
	}
	if isOff(r.text("ds_worker", "args", "enable_etcd_auth")) {
		r.unused("etcd is asked without TLS; set --enable_etcd_auth=true", dataArgs, "etcd_ca", "etcd_cert", "etcd_key", "etcd_target_name_override")
	}
}

func (r *reader) warnOfAccess(s *Settings) {
	if s.Insecure && s.TokenAlways {
		r.noEffect("values.frontend.enable_function_token_auth", "values.insecure (--insecure) admits everybody; leave that out")
	}
	for _, table := range []string{"frontend", "meta_service"} {
		if ip := r.text("values", table, "ip"); ip != "" && ip != s.HostIP {
			r.noEffect("values."+table+".ip", "the port is open at "+s.HostIP+"; values.host_ip sets that")
		}
	}
	for _, owner := range []string{"system", "tenant"} {
		name, secret := owner+"_access_key", owner+"_secret_key"
		switch {
		case r.text("ds_worker", "args", secret) == "":
			r.unused("it is not checked without its secret; set "+secret+" too", dataArgs, name)
		case r.text("ds_worker", "args", name) != "":
			if len(s.AccessKeys) == 0 {
				r.noEffect(dataArgs+name, "skip_authenticate admits clients without keys; leave that out")
			}
		case owner == "tenant" || !r.c.dscli:
			r.noEffect(dataArgs+secret, "it is not checked without its access key; set "+name+" too")
		}
	}
	switch {
	case len(s.AccessKeys) == 0:
	case !r.c.dscli:
		r.warn("access keys (%stenant_access_key, system_access_key) are asked of data clients only: a program that calls yr.init() here needs none; "+
			"a worker of `dscli start` asks everybody", dataArgs)
	case s.Insecure:
		r.warn("--tenant_access_key does not protect the worker's TCP port, where anybody may join or delete streams; set --system_secret_key too")
	}
}

func (r *reader) warnOfStorage(s *Settings) {
	if !s.Fsync {
		r.warn("etcd.args.unsafe-no-fsync=true: a power failure may lose what etcd has acknowledged, or damage it; leave the setting out")
	}
	for _, kind := range []string{"sfs", "distributed_disk"} {
		if r.text("ds_worker", "args", kind+"_path") != s.SecondLevel.Dir {
			r.unused("nothing is stored there; set l2_cache_type to "+kind, dataArgs, kind+"_path")
		}
	}
	if s.SecondLevel.Bucket.Endpoint == "" {
		r.unused("nothing is stored there; set l2_cache_type to obs, and obs_endpoint", dataArgs, "obs_bucket")
	}
}
