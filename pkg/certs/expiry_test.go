package certs

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCertificatesAreReportedBeforeTheyExpire(t *testing.T) {
	const day = 24 * time.Hour
	dir, now := t.TempDir(), time.Now()
	authority, err := NewAuthority(dir, now)
	require.NoError(t, err)
	for _, row := range []struct {
		name      string
		life, age time.Duration
		found     string
		problem   bool
	}{
		{"new", 365 * day, 0, "", false},
		{"in its last month", 365 * day, 340 * day, "expires at", false},
		{"short-lived and half used", 8 * day, 4 * day, "", false},
		{"short-lived and in its last quarter", 8 * day, 7 * day, "expires at", false},
		{"expired", 365 * day, 366 * day, "expired at", true},
		{"from the future", 365 * day, -30 * day, "not valid before", true},
	} {
		t.Run(row.name, func(t *testing.T) {
			pair, err := authority.Issue(Request{Name: "n", Hosts: []string{"127.0.0.1"}, Life: row.life, Now: now})
			require.NoError(t, err)
			file := filepath.Join(dir, "n.crt")
			require.NoError(t, pair.Write(file, filepath.Join(dir, "n.key")))
			findings := Check([]Use{{File: file}}, now.Add(row.age))
			if row.found == "" {
				require.Empty(t, findings)
				return
			}
			require.Len(t, findings, 1)
			require.Contains(t, findings[0].Found, row.found)
			require.Equal(t, row.problem, findings[0].Problem)
		})
	}

	old, err := NewAuthority(t.TempDir(), now.AddDate(-50, 0, 0))
	require.NoError(t, err)
	bundle := []Use{{File: filepath.Join(dir, "bundle.crt"), Authorities: true}}
	require.Len(t, Check(bundle, now), 1, "a file that is missing")
	require.NoError(t, WriteBundle(bundle[0].File, old.PEM()))
	require.Len(t, Check(bundle, now), 1, "an authority that has expired")
	require.NoError(t, WriteBundle(bundle[0].File, old.PEM(), authority.PEM()))
	require.Empty(t, Check(bundle, now), "beside its successor it does no harm")
}
