package python

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/agent/launch/language"
)

// interpreter makes a program that says it is this version of Python, with what workers need.
func interpreter(t *testing.T, version string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "python3")
	require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\necho "+version+"\n"), 0o700)) //nolint:gosec // a program
	return path
}

func TestProgramsFromElsewhereGetAnInterpreterOfTheirVersion(t *testing.T) {
	own, other, old := interpreter(t, "3.93"), interpreter(t, "3.93"), interpreter(t, "3.91")
	for _, c := range []struct {
		name, asked, fallback, want string
	}{
		{"the same path is there and of that version", own, other, own},
		{"the path is there and another version", old, other, other},
		{"the path is not there", "/no/such/python3", other, other},
		{"there is none of that version", old, old, "python3.93"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := New(Options{Interpreter: c.fallback})
			p.Open(language.Host{Run: func(_ context.Context, cmd *exec.Cmd) error { return cmd.Run() }})
			require.Equal(t, c.want, p.Match(t.Context(), c.asked, "3.93.7"))
		})
	}
}

func TestAFunctionRunsInTheVersionThatItNames(t *testing.T) {
	first, second := t.TempDir(), t.TempDir()
	program := func(path string) string {
		require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\n"), 0o700)) //nolint:gosec // a program
		return path
	}
	usual, older := program(filepath.Join(first, "python3")), program(filepath.Join(second, "python3.91"))
	require.NoError(t, os.Symlink(usual, filepath.Join(second, "python3.93")))
	env := map[string]string{"PATH": first + ":" + second}
	for _, c := range []struct {
		name string
		spec language.Spec
		env  map[string]string
		want []string
	}{
		{"none", language.Spec{}, env, []string{usual}},
		{"the usual one", language.Spec{Runtime: "python3.93"}, env, []string{usual}},
		{"any", language.Spec{Runtime: "python3"}, env, []string{usual}},
		{"another one, if it can", language.Spec{Runtime: "python3.91"}, env, []string{older, usual}},
		{"one that is not there", language.Spec{Runtime: "python3.90"}, env, []string{usual}},
		{"the code's own comes first", language.Spec{Runtime: "python3.91", Interpreter: "/opt/python"}, env, []string{"/opt/python"}},
		{"who runs the node has chosen", language.Spec{Runtime: "python3.91"}, map[string]string{"PATH": env["PATH"], "YR_PYTHON": "/opt/python"}, []string{"/opt/python"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := New(Options{})
			p.Open(language.Host{Env: c.env})
			require.Equal(t, c.want, p.Template(&c.spec).Programs)
		})
	}
}

func TestThePythonBesideTheBinaryIsTheLastResort(t *testing.T) {
	onPath, beside := interpreter(t, "3.93"), interpreter(t, "3.93")
	for name, row := range map[string]struct {
		env  map[string]string
		want []string
	}{
		"after those on PATH":    {map[string]string{"PATH": filepath.Dir(onPath)}, []string{onPath, beside}},
		"with none on PATH":      {nil, []string{beside}},
		"once, if it is on PATH": {map[string]string{"PATH": filepath.Dir(beside)}, []string{beside}},
		"not if one is named":    {map[string]string{"YR_PYTHON": onPath}, []string{onPath}},
	} {
		p := New(Options{BinaryDir: filepath.Dir(beside)})
		p.Open(language.Host{Env: row.env})
		require.Equal(t, row.want, p.Template(&language.Spec{}).Programs, name)
	}
}
