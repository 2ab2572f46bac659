package cpp

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/launch/language"
	"yr/pkg/yr"
)

// Real workers run in test/cpp. These tests are about what is chosen for them.

func executable(t *testing.T, elements ...string) string {
	t.Helper()
	path := filepath.Join(elements...)
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(t, os.WriteFile(path, nil, 0o700)) //nolint:gosec // it must be executable
	return path
}

func open(prefix string, env map[string]string) *Cpp {
	c := New(Options{Binary: filepath.Join(prefix, "bin/yr")})
	c.Open(language.Host{Env: env})
	return c
}

func TestWhichSDKRunsAWorker(t *testing.T) {
	prefix, named := t.TempDir(), t.TempDir()
	wheel := executable(t, prefix, "lib/python3.11/site-packages/yr/cpp/bin/runtime")
	drivers := executable(t, t.TempDir(), "bin/runtime")
	chosen := executable(t, named, "bin/runtime")
	choice := map[string]string{sdkVariable: named}
	for name, row := range map[string]struct {
		node map[string]string
		spec language.Spec
		want string
	}{
		"the wheel's":                        {want: wheel},
		"the node's choice":                  {node: choice, want: chosen},
		"the driver's":                       {node: choice, spec: language.Spec{Interpreter: drivers}, want: drivers},
		"the driver's is on another machine": {spec: language.Spec{Interpreter: "/elsewhere/bin/runtime"}, want: wheel},
		"the call's choice":                  {spec: language.Spec{Interpreter: drivers, Env: choice}, want: chosen},
	} {
		require.Equal(t, []string{row.want}, open(prefix, row.node).Template(&row.spec).Programs, name)
	}

	without := open(prefix, map[string]string{sdkVariable: "/nowhere"})
	require.Empty(t, without.Template(&language.Spec{}).Programs)
	require.ErrorContains(t, without.Explain(language.Failure{}), "no C++ SDK (bin/runtime is in none of /nowhere)")
}

func TestWhatMakesAnotherTemplate(t *testing.T) {
	sdk := t.TempDir()
	executable(t, sdk, "bin/runtime")
	library := executable(t, sdk, "lib/libyr-api.so")
	c := open("", map[string]string{sdkVariable: sdk})
	with := func(name, value string) language.Template {
		return c.Template(&language.Spec{Env: map[string]string{name: value}})
	}
	plain := with("COLOUR", "red").Key
	require.Equal(t, plain, with("COLOUR", "blue").Key)
	require.NotEqual(t, plain, with("LD_PRELOAD", "x.so").Key)
	require.Contains(t, with(loadPaths, "/code/a.so:/code").Env, "LD_LIBRARY_PATH=/code:/code/lib:"+sdk+"/lib")

	require.NoError(t, os.Chtimes(library, time.Time{}, time.Unix(1, 0)))
	require.NotEqual(t, plain, with("COLOUR", "red").Key, "the SDK was replaced")
}

func TestAHandlerMayBeAWorkerBinary(t *testing.T) {
	code := t.TempDir()
	binary := executable(t, code, "worker")
	order := func(runtime, handler string) ([]string, error) {
		o := language.Order{Worker: "w", Env: map[string]string{}, Paths: []string{code}}
		err := open(code, nil).Order(&language.Spec{Job: "job-1", Runtime: runtime, Handler: handler}, &o)
		return o.Command, err
	}
	command, err := order("cpp11", "worker -v")
	require.NoError(t, err)
	require.Equal(t, []string{binary, "-v", "-runtimeId=runtime-w", "-jobId=job-1"}, command)

	command, err = order("cpp11", "some.handler")
	require.NoError(t, err)
	require.Empty(t, command)

	_, err = order("posix-custom-runtime", "missing")
	require.Equal(t, yr.UserCodeLoad, yr.CodeOf(err))
}
