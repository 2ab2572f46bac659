package cli

// Warns of files in a project that will not keep what the application writes to them.

import (
	"slices"
	"strings"

	"yr/pkg/packages"
	"yr/workloads/appspec"
)

func warnOfDatabases(zip []byte, m *appspec.Manifest, out *Output) {
	if names := slices.DeleteFunc(packages.Databases(zip), m.IsLasting); len(names) > 0 {
		out.Warnf("a database lies beside the code: %s. What is written there is lost with the next release; "+
			`add lasting = ["%s"] to [tool.yr]`, strings.Join(names, ", "), strings.Join(names, `", "`))
	}
}
