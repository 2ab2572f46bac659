package test

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"yr/test/harness"
	"yr/test/harness/spawner"
)

// onlyWithTLS are the metrics that daemon/health_test.go and several/acme_long_test.go check.
var onlyWithTLS = []string{"yr_certificate_expiry_timestamp_seconds", "yr_host_certificate_expiry_timestamp_seconds"}

// monitoringExpressions are those of the Grafana dashboard, with its variables filled in, and those of the alerts.
func monitoringExpressions(t *testing.T) (all []string) {
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	text, err := os.ReadFile(filepath.Join(harness.Root(), "configs", "grafana", "yr.json"))
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &dashboard))
	variables := strings.NewReplacer("$__rate_interval", "1m", "$job", "yr", "$instance", ".*")
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			all = append(all, variables.Replace(target.Expr))
		}
	}
	var alerts struct {
		Groups []struct{ Rules []struct{ Expr string } }
	}
	text, err = os.ReadFile(filepath.Join(harness.Root(), "configs", "prometheus", "alerts.yml"))
	require.NoError(t, err)
	require.NoError(t, yaml.Unmarshal(text, &alerts))
	for _, rule := range alerts.Groups[0].Rules {
		all = append(all, rule.Expr)
	}
	require.Greater(t, len(all), 40)
	return all
}

func TestPromtoolAcceptsTheAlertsAndTheDashboard(t *testing.T) {
	t.Parallel()
	path, err := exec.Command(filepath.Join(harness.Root(), "scripts", "promtool.sh")).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 3 {
		t.Skip(string(exit.Stderr))
	} else if ok {
		t.Fatalf("%v: %s", err, exit.Stderr)
	}
	require.NoError(t, err)
	rules := "groups:\n- name: all\n  rules:\n"
	for i, expression := range monitoringExpressions(t) {
		rules += "  - {record: r" + strconv.Itoa(i) + ", expr: " + strconv.Quote(expression) + "}\n"
	}
	recorded := filepath.Join(t.TempDir(), "rules.yml")
	require.NoError(t, os.WriteFile(recorded, []byte(rules), 0o600))
	for _, args := range [][]string{
		{"check", "config", "--syntax-only", "prometheus.yml"}, {"check", "rules", "alerts.yml", recorded}, {"test", "rules", "alerts_test.yml"},
	} {
		promtool := exec.Command(strings.TrimSpace(string(path)), args...)
		promtool.Dir = filepath.Join(harness.Root(), "configs", "prometheus")
		out, err := promtool.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
}

// The node has tracing off, which is checked on the way.
func TestANodeHasTheMetricsOfTheAlertsAndTheDashboard(t *testing.T) {
	t.Parallel()
	quotas := harness.Folder(t, map[string]string{"quotas.json": `{"quotas": {"shop": {"max_stored_mb": 1}}}`})
	c := harness.Start(t, "--quota_config_file", quotas+"/quotas.json", "-s", `values.backup.dir="`+t.TempDir()+`"`)
	f := c.Frontend()
	f.Register("plain", harness.JSON{"handler": "shop.plain", "codePath": tracedShop})
	f.Ask(harness.Invocation("plain"), "{}", "Traceparent: 00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01").OK()
	c.Run(importShop + `
@yr.task
def nothing(): pass
with yr.trace.SpanContext("unseen"):
    nothing.start().result()
`)
	list := listTraces(t, f, "")
	require.False(t, list.Enabled)
	require.Empty(t, list.Items)

	c.HostActors(spawner.Counter(t))
	sink := harness.JSON{"system": spawner.System, "actor": "counter", "name": "x", "method": "add"}
	f.Ask("PUT /yr/v1/triggers/in", harness.JSON{"stream": "events", "sinks": []any{sink}}, f.Token()).OK()
	harness.Eventually(t, "the trigger reads", func() (bool, string) {
		shown := f.Ask("GET /yr/v1/triggers/in", nil, f.Token())
		return shown.Field("lag") == "0", shown.OK()
	})

	page := "\n" + f.Ask("GET /metrics", nil, f.Token()).OK()
	labels := regexp.MustCompile(`\{[^}]*\}|(by|ignoring) \([^)]*\)`)
	words := regexp.MustCompile(`\b[a-z]+_\w+\b\(?`) // every metric has an underscore but up, which is Prometheus's own
	for _, expression := range monitoringExpressions(t) {
		for _, name := range words.FindAllString(labels.ReplaceAllString(expression, ""), -1) {
			if !strings.HasSuffix(name, "(") && !slices.Contains(onlyWithTLS, name) {
				require.True(t, strings.Contains(page, "\n"+name+" ") || strings.Contains(page, "\n"+name+"{"), "no metric %s, of %s", name, expression)
			}
		}
	}
}
