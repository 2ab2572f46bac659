package tenancy

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable/engine"
	"yr/pkg/yr"
)

func TestANameIsReleasedAfterTwoPassesWithoutUse(t *testing.T) {
	for name, row := range map[string]struct {
		steps    []string
		released bool
	}{
		"one pass":                     {[]string{"unused"}, false},
		"two passes":                   {[]string{"unused", "unused"}, true},
		"used in between":              {[]string{"unused", "used", "unused"}, false},
		"claimed in between":           {[]string{"unused", "claim", "unused"}, false},
		"claimed during the last pass": {[]string{"unused", "race"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				records := engine.NewMemory()
				require.NoError(t, records.Open(t.Context()))
				defer records.Close(t.Context())
				node, master := New(records, "project"), New(records, "project")
				claim := func(tenant yr.Tenant) string {
					stored, err := node.Claim(t.Context(), tenant, "shop", func(string) (Use, error) { return Unused, nil })
					require.NoError(t, err)
					return stored
				}
				claim("first")
				for _, step := range row.steps {
					time.Sleep(2 * cacheTime)
					if step == "claim" {
						claim("first")
						continue
					}
					require.NoError(t, master.ReleaseUnused(t.Context(), func(context.Context, string) (bool, error) {
						if step == "race" {
							claim("first")
						}
						return step == "used", nil
					}))
				}
				want := []string{"shop@second", "shop"}
				if row.released {
					want = []string{"shop", "shop@first"}
				}
				require.Equal(t, want, []string{claim("second"), claim("first")})
			})
		})
	}
}
