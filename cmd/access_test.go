package cmd

import (
	"cmp"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/config"
	"yr/pkg/yr"
	sdk "yr/sdk/go/yr"
)

func TestEveryOlderOptionHasAnEntry(t *testing.T) {
	for _, l := range legacy {
		_, ok := config.Explain(cmp.Or(l.key, "--"+l.name))
		require.True(t, ok, "pkg/config/settings.toml has no row for --%s (%s)", l.name, l.key)
	}
}

func TestAccessKeysOfAWorker(t *testing.T) {
	h := newDSHost(t)
	worker := freeAddress(t)
	words := func(line string) []string { return strings.Fields(strings.ReplaceAll(line, "WORKER", worker)) }
	start := "start -w --worker_address WORKER --metastore_address WORKER --start_metastore_service true --shared_memory_size_mb 64 "
	const tenant = "--tenant_access_key app --tenant_secret_key hunter2 "
	driver := func(token string) error {
		c, err := sdk.Open(t.Context(), sdk.Options{Address: worker, Token: token})
		if err != nil {
			return err
		}
		return c.Close()
	}

	r := h.run(words(start + tenant + "--system_access_key sys --system_secret_key hunter3 --rocksdb_write_mode sync")...)
	require.Equal(t, 0, r.status, r.err)
	require.Contains(t, r.err, "[WARNING] --rocksdb_write_mode has no effect")
	for keys, refusal := range map[string]string{
		"":                                      "sent none",
		"--access_key app":                      "is wrong",
		"--access_key app --secret_key hunter3": "is wrong",
		"--access_key app --secret_key hunter2": "",
		"--access_key sys --secret_key hunter3": "",
	} {
		r := h.run(words("set k v --address WORKER " + keys)...)
		require.Equal(t, refusal == "", r.status == 0, r.err)
		require.Contains(t, r.err, refusal)
		require.NotContains(t, r.err, "hunter")
	}
	require.Equal(t, yr.Unauthorized, yr.CodeOf(driver("")))
	require.NoError(t, driver("hunter3"))
	h.ok("stop", "-w", worker)

	h = newDSHost(t)
	h.ok(words(start + tenant)...)
	require.Equal(t, yr.Unauthorized, yr.CodeOf(driver("datasystem")), "the token of a cluster without a secret is no key")
	h.ok("stop", "-w", worker)

	h = newDSHost(t)
	h.ok(words(start + "--system_secret_key hunter3")...)
	h.ok(words("set k v --address WORKER")...)
	h.env = append(os.Environ(), yr.AccessKeyVariable+"=app")
	r = h.run(words("set kept v --address WORKER --mode WRITE_THROUGH")...)
	require.Contains(t, r.err, "the node checks none")
	require.Contains(t, r.err, "WRITE_THROUGH_L2_CACHE has no effect")
	h.ok("stop", "-w", worker)
}
