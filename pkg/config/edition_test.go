package config

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/edition"
)

func TestWhichRulesANodeLeavesToTheEdition(t *testing.T) {
	const (
		network  = `values.host_ip="192.0.2.1" `
		loopback = `values.host_ip="127.0.0.1" `
		bucket   = loopback + `ds_worker.args.obs_endpoint="store.test" `
		writable = loopback + `values.containers.writable_dirs=["/srv"] `
	)
	for _, row := range []struct{ set, rules string }{
		{loopback, ""},
		{loopback + "values.frontend.public_port=8080", "local-token"},
		{loopback + `values.acme.email="ada@shop.test"`, "local-token"},
		{network, "tls local-token"},
		{network + "values.insecure=true", "tls"},
		{network + "values.frontend.enable_function_token_auth=false", "tls"},
		{network + "values.fs.tls.from_token=false", "local-token"},
		{network + "values.fs.tls.enable=false", "local-token"},
		{bucket, "bucket-https"},
		{bucket + "ds_worker.args.obs_https_enabled=false", ""},
		{writable, "own-new-dirs"},
		{writable + "values.containers.own_new_dirs=false", ""},
	} {
		s := settings(t, Sources{Set: strings.Fields(row.set)})
		var rules []string
		for _, change := range edition.Changes(edition.Oldest, edition.Newest, edition.Cluster) {
			if s.LeavesToEdition(change.Rule) {
				rules = append(rules, string(change.Rule))
			}
		}
		require.Equal(t, row.rules, strings.Join(rules, " "), row.set)
	}
}

func TestACopyOfTheTemplateOverridesNoRule(t *testing.T) {
	require.Empty(t, settings(t, Sources{File: "defaults.toml"}).Overridden)
}
