package tests

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

type checkedPackages map[string]*types.Package

func (c checkedPackages) Import(path string) (*types.Package, error) { return c[path], nil }

// A real build would compile the standard library once more. The long test of `yr new go` does that.
func TestTheSDKTypeChecksForMacOS(t *testing.T) {
	list := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,GoFiles", "yr/sdk/go/...")
	list.Env = append(os.Environ(), "GOOS=darwin", "GOARCH=arm64", "CGO_ENABLED=0")
	listed, err := list.Output()
	require.NoError(t, err)
	checked, positions := checkedPackages{"unsafe": types.Unsafe}, token.NewFileSet()
	for packages := json.NewDecoder(bytes.NewReader(listed)); packages.More(); {
		var p struct {
			ImportPath, Dir string
			GoFiles         []string
		}
		require.NoError(t, packages.Decode(&p))
		if p.ImportPath == "unsafe" {
			continue
		}
		var files []*ast.File
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			require.NoError(t, err)
			files = append(files, file)
		}
		config := types.Config{Importer: checked, IgnoreFuncBodies: !strings.HasPrefix(p.ImportPath, "yr/")}
		checked[strings.TrimPrefix(p.ImportPath, "vendor/")], err = config.Check(p.ImportPath, positions, files, nil)
		require.NoError(t, err)
	}
	require.Contains(t, checked, "yr/sdk/go/yr")
}
