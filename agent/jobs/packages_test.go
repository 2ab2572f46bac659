package jobs

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/packages"
	"yr/pkg/wire/wirepb"
)

func TestANestedCallHasItsProgramsCodeAndTheJobKeepsThatPackage(t *testing.T) {
	uri := packages.URIOf([]byte("a jar"))
	code := `"code":[{"language":"java","path":"/shop","uri":"` + uri + `"}]`
	table := New(nil, nil, nil, nil)
	job, nested := table.Ensure(&wirepb.Hello{}), &wirepb.Options{RuntimeEnv: `{"working_dir":"/own"}`}
	require.Empty(t, table.Packages())
	InheritCode(nested, &wirepb.Options{RuntimeEnv: `{"working_dir":"/other",` + code + `}`})
	require.NoError(t, table.ResolveOptions(job, nested, &Code{}))
	require.JSONEq(t, `{"working_dir":"/own",`+code+`}`, nested.GetRuntimeEnv())
	require.Equal(t, []string{uri}, table.Packages())
}
