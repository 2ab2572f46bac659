package doctor

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/cli"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// kindsOfFindings returns the kinds in the source of the daemon and its packages.
func kindsOfFindings(t *testing.T) (kinds []string) {
	literal := regexp.MustCompile(`\bCheck: +"([a-z ]+)"`)
	for _, pattern := range []string{"../../daemon/*.go", "../../pkg/*/*.go"} {
		paths, err := filepath.Glob(pattern)
		require.NoError(t, err)
		for _, path := range paths {
			source, err := os.ReadFile(path)
			require.NoError(t, err)
			for _, match := range literal.FindAllSubmatch(source, -1) {
				kinds = append(kinds, string(match[1]))
			}
		}
	}
	require.Subset(t, kinds, []string{"cluster", "network", "keys", "backups", "certificates"})
	return kinds
}

// outputsFor runs `yr doctor` and `yr health` against an API socket that responds with health.
func outputsFor(t *testing.T, health any) (ofDoctor, ofHealth string, healthy bool) {
	t.Chdir(t.TempDir())
	t.Setenv("YR_PYTHON", "/bin/false")
	f := &session.File{APISocket: "api.sock"}
	f.ClusterInfo.Daemon.PID, f.ClusterInfo.Daemon.Started = os.Getpid(), session.Started(os.Getpid())
	text, err := json.Marshal(f)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile("session.json", text, 0o600))
	ln, err := net.Listen("unix", f.APISocket)
	require.NoError(t, err)
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/yr/v1/health" {
			_ = json.NewEncoder(w).Encode(health)
		} else {
			fmt.Fprint(w, "{}")
		}
	})}
	go func() { _ = server.Serve(ln) }()
	defer server.Close()

	var first, second bytes.Buffer
	healthy, err = Run(t.Context(), Options{Where: cli.Where{File: "session.json"}}, &cli.Output{Out: &first})
	require.NoError(t, err)
	_, err = cli.Health(t.Context(), f, &cli.Output{Out: &second})
	require.NoError(t, err)
	return first.String(), second.String(), healthy
}

func TestFindingsOfEveryKindAreShown(t *testing.T) {
	var health yr.Health
	kinds := append(kindsOfFindings(t), "of a later release")
	for _, kind := range kinds {
		health.Findings = append(health.Findings,
			yr.Finding{Check: kind, Found: kind + " at risk", Advice: "watch " + kind},
			yr.Finding{Check: kind, Problem: true, Found: kind + " broken", Advice: "repair " + kind})
	}
	ofDoctor, ofHealth, healthy := outputsFor(t, health)
	require.False(t, healthy)
	require.NotContains(t, ofDoctor, "the node reaches the leader")
	for _, kind := range kinds {
		require.Regexp(t, fmt.Sprintf(`warning +%[1]s +%[1]s at risk\s+-> watch %[1]s\nproblem +%[1]s +%[1]s broken\s+-> repair %[1]s`, kind), ofDoctor)
		require.Contains(t, ofHealth, fmt.Sprintf("Warning: %[1]s at risk\n  watch %[1]s\nProblem: %[1]s broken\n  repair %[1]s", kind))
	}
}

func TestFindingsThatCannotBeReadAreMentioned(t *testing.T) {
	ofDoctor, ofHealth, _ := outputsFor(t, "malformed")
	require.Contains(t, ofDoctor, "findings cannot be read")
	require.Contains(t, ofHealth, "findings cannot be read")
}
