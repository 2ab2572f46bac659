package pins

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACommitReplacesTheBranchOfItsRepositoryOnly(t *testing.T) {
	const pin = "lib==1 # pinned commit=c0ffee repository=/team/lib"
	for requirement, want := range map[string]string{ //nolint:gosec // the name of a variable
		"git+https://example.com/team/lib":                          "git+https://example.com/team/lib@c0ffee",
		"lib @ git+ssh://git@example.com/team/lib@a/b ; os_name":    "lib @ git+ssh://git@example.com/team/lib@c0ffee ; os_name",
		"-e git+https://${TOKEN}@example.com/team/lib@main#egg=lib": "-e git+https://${TOKEN}@example.com/team/lib@c0ffee#egg=lib",
		"git+https://example.com/team/library@main":                 "git+https://example.com/team/library@main",
		"--index-url https://example.com/team/lib":                  "--index-url https://example.com/team/lib",
	} {
		require.Equal(t, want, AtCommit(requirement, pin))
	}
}
