package config

import (
	"crypto/tls"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func leaves(at string, tree map[string]any) (keys []string) {
	for name, value := range tree {
		if below, ok := value.(map[string]any); ok {
			keys = append(keys, leaves(at+name+".", below)...)
		} else {
			keys = append(keys, at+name)
		}
	}
	return keys
}

// Whatever has a default or is read has a row, and whatever a row says to work is read.
// cmd and cli/ds check their flags.
func TestTheTableHasEverySetting(t *testing.T) {
	c := load(t, Sources{Set: []string{`ds_worker.args={etcd_address="a:1", enable_etcd_auth=true, enable_lossless_data_exit_mode=true, enable_memory_rebalance=true}`, "values.rebalance.enable=true", "function_proxy.args.enable_trace=true"}})
	read := func() (keys []string) {
		for key := range maps.Keys(c.asked) {
			keys = append(keys, strings.ReplaceAll(key, delimiter, "."))
		}
		return keys
	}
	_, _ = c.Master()
	_, _ = c.Agent()
	c.DeployPath()
	_, _ = c.DataService()
	keys := read()
	for _, key := range append(leaves("", c.defaults), keys...) {
		_, ok := Explain(key)
		require.True(t, ok, "pkg/config/settings.toml has no row for %s", key)
	}
	for _, e := range Entries() {
		first, _ := Explain(e.Key)
		require.Equal(t, e, first, "an earlier row hides it")
		require.NotEmpty(t, e.Text, e.Key)
		switch effect := e.Effect; effect {
		case "yes":
			require.True(t, slices.ContainsFunc(keys, func(key string) bool { return covers(e.Key, key) }), "nothing reads %s", e.Key)
		case "warns":
			require.NotEmpty(t, e.Advice, e.Key)
			key := strings.ReplaceAll(e.Key, "*", "any")
			said := settings(t, Sources{Set: []string{key + `="hunter2"`}}).Warnings
			require.Len(t, said, 1, key)
			require.Contains(t, said[0], key+" has no effect: ")
			require.NotContains(t, said[0], "hunter2")
		case "none":
			harmless := e.Key == "values.iam_server.port" || e.Key == dataArgs+"enable_data_replication" // a cache of reads
			require.True(t, harmless || promised(e.Key) == "", "%s sounds like a promise: let it warn", e.Key)
		default:
			require.Equal(t, "dscli", effect, e.Key)
		}
	}
}

func TestWarnings(t *testing.T) {
	require.Empty(t, settings(t, Sources{File: write(t, Defaults)}).Warnings, "the template as a file")
	const pair = `ds_worker.args.tenant_access_key="a" ds_worker.args.tenant_secret_key="b"`
	for set, want := range map[string]string{ //nolint:gosec // no real secrets
		`values.tls.enable=true`: "values.tls.enable has no effect: yr has no such setting; values.fs.tls.enable",
		`values.tls.enable=false future.thing=1 function_agent.env.SSL_TOKEN="x"`:            "",
		`values.frontend.client_auth_type="NoClientCert" etcd.args.auto-compaction-mode=""`:  "",
		`etcd.args.client-cert-auth=true`:                                                    "etcd.args.client-cert-auth has no effect",
		`etcd.args.wal-dir="/w"`:                                                             "values.data_dir",
		`etcd.args.unsafe-no-fsync=true`:                                                     "power failure",
		`etcd.args.quota-backend-bytes=-5`:                                                   "8589934592 is used",
		`etcd.args.auto-compaction-retention="1h"`:                                           "100000 is used",
		`etcd.args.auto-compaction-retention="1h" etcd.args.auto-compaction-mode="periodic"`: "",
		`mode.master.etcd=false`:                                                             "mode.master.etcd has no effect",
		`values.etcd.auth_type="PWD"`:                                                        "values.etcd.auth_type has no effect",
		`values.etcd.auth.base_path="/c"`:                                                    "values.etcd.auth.base_path has no effect",
		`values.fs.tls.base_path="/c"`:                                                       "set values.fs.tls.enable=true",
		`values.frontend.ip="127.0.0.9"`:                                                     "values.host_ip",
		`values.frontend.client_auth_type="RequireAndVerifyClientCert"`:                      "set values.frontend.ssl_enable=true",
		`values.frontend.ssl_enable=true values.host_ip="10.0.0.1"`:                          "same routes in plain HTTP",
		`values.insecure=true values.frontend.enable_function_token_auth=true`:               "admits everybody",
		`ds_worker.args.enable_curve_zmq=true`:                                               "values.fs.tls.enable",
		`ds_worker.args.etcd_password="x"`:                                                   "ds_worker.args.etcd_password has no effect",
		`ds_worker.args.system_secret_key="x"`:                                               "set system_access_key too",
		pair:                                                                                 "data clients only",
		pair + ` ds_worker.args.skip_authenticate=true`:                                      "skip_authenticate admits",
	} {
		t.Run(set, func(t *testing.T) {
			said := settings(t, Sources{Set: strings.Fields(set)}).Warnings
			if want == "" {
				require.Empty(t, said)
				return
			}
			require.Len(t, said, 1)
			require.Contains(t, said[0], want)
		})
	}
}

func TestDoubtfulHTTPSSettingsCountAsTheSaferChoice(t *testing.T) {
	r := reader{c: load(t, Sources{Set: []string{`values.frontend={ssl_enable=false, client_auth_type="mutual"}`}})}
	h := r.https("frontend", TLS{Enabled: true})
	require.True(t, h.Enabled)
	require.Equal(t, tls.RequireAndVerifyClientCert, h.Clients)
	require.Len(t, r.warnings, 2)
}

func TestNoErrorRepeatsASecret(t *testing.T) {
	for _, set := range [][]string{
		{`values.token=hunter2`}, {`values.token hunter2`}, {`ds_worker.args={tenant_secret_key=hunter2}`}, {`values.token="a"`, `values.token="hunter2"`},
	} {
		_, err := ParseSet(set)
		require.Error(t, err)
		require.NotContains(t, err.Error(), "hunter2")
	}
	_, _, err := ReadServices(write(t, "- functions: {f: {environment: hunter2-and-more}}"))
	require.ErrorContains(t, err, "line 1")
	require.NotContains(t, err.Error(), "hunt")
}
