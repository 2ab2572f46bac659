package applications

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/workloads/parts"
)

// withClass has stored tasks. Its releases have a class with a field for each letter of their code.
type withClass struct {
	*cluster
	isOld bool // it describes no classes, as 0.3.0 does
}

func (c withClass) Load(_ context.Context, s parts.Source) (parts.Description, error) {
	d := parts.Description{Tasks: []parts.Task{{Name: "f"}}}
	if !c.isOld {
		d.Classes = parts.Classes{"m:C": {}}
		for name := range strings.SplitSeq(s.Package, "") {
			d.Classes["m:C"][name] = parts.Field{Default: true}
		}
	}
	return d, nil
}

func (withClass) Count(context.Context, yr.Tenant, string) (parts.Stored, error) {
	return parts.Stored{Tasks: 1}, nil
}

func TestARenamedFieldIsReportedAndRemembered(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster, a *Applications) {
		a.opt.Parts = withClass{cluster: c, isOld: true}
		deploy(t, a, request("ab"))
		a.opt.Parts = withClass{cluster: c}
		require.Contains(t, deploy(t, a, request("ac")).Warnings, "class m:C: field b may have been renamed to c")
		require.Empty(t, deploy(t, a, request("acd")).Warnings)
		_, err := a.Rollback(t.Context(), shop, 0, "")
		require.NoError(t, err)
		_, current, err := a.store.current(t.Context(), shop)
		require.NoError(t, err)
		require.Equal(t, []string{"b", "c"}, current.Parts.Renamed)
	})
}
