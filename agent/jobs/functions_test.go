package jobs

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"yr/agent/launch"
	"yr/agent/launch/language"
	"yr/pkg/functions"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

const cart = "sn:cn:yrk:default:function:0-shop-cart:$latest"

// shop is a table that knows one registered function.
func shop() *Table {
	f := yr.Function{
		URN: cart, Runtime: "python3.11", CPU: 700, Memory: 900, CodePath: "/shop", Layers: []string{"/layer"},
		Environment: map[string]string{"A": "function", "B": "function", "C": "function"},
	}
	return &Table{functions: functions.New(functions.Options{Own: []yr.Function{f}})}
}

func TestWhatOptionsSayWinsOverRuntimeEnvAndThatOverTheFunction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := &Job{Config: Config{RuntimeEnv: launch.RuntimeEnv{Packages: language.Packages{Pip: []string{"x"}}, EnvVars: map[string]string{"D": "job"}}}}
		o := &wirepb.Options{
			Function: cart, Memory: 500,
			RuntimeEnv: `{"env_vars":{"B":"runtime_env","C":"runtime_env"}}`, EnvVars: map[string]string{"C": "options"},
		}
		require.NoError(t, shop().ResolveOptions(j, o, &Code{}))
		require.Equal(t, map[string]string{
			"A": "function", "B": "runtime_env", "C": "options", "D": "job",
			"YR_FUNCTION_LIB_PATH": "/shop", "LAYER_LIB_PATH": "/layer",
		}, o.GetEnvVars())
		require.Equal(t, []string{"/layer", "/shop"}, o.GetCodePaths())
		require.JSONEq(t, `{"pip":["x"]}`, o.GetRuntimeEnv())
		require.InDelta(t, 700, o.GetCpu(), 0)
		require.InDelta(t, 500, o.GetMemory(), 0)
		require.Equal(t, "python3.11", o.GetRuntime())
	})
}

func TestAProgramsPackagesAreForItsOwnLanguage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := &Job{Config: Config{Language: "python", RuntimeEnv: launch.RuntimeEnv{Packages: language.Packages{Pip: []string{"x"}}}}}
		for speaks, want := range map[string]string{"python": `{"pip":["x"]}`, "go": ""} {
			o := &wirepb.Options{Language: speaks}
			require.NoError(t, shop().ResolveOptions(j, o, &Code{}))
			require.Equal(t, want, o.GetRuntimeEnv())
		}
	})
}

func TestCodeIsCalledInTheLanguageOfItsFunction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		named := &Code{Name: "total", Symbol: &wirepb.Symbol{Name: "total"}}
		err := shop().ResolveOptions(&Job{Config: Config{Language: "python"}}, &wirepb.Options{Function: cart, Language: "java"}, named)
		require.Equal(t, yr.ParamInvalid, yr.CodeOf(err))
		require.ErrorContains(t, err, "call total: it was called as code in java, and the workers of "+cart+" run python3.11")
		for _, speaks := range []string{"python", "program"} {
			require.NoError(t, shop().ResolveOptions(&Job{}, &wirepb.Options{Function: cart, Language: speaks}, named))
		}
	})
}

// A program in Go calls a function in Python, which calls another one of its own module: that is
// found where the first one was, of which the job says nothing.
func TestAWorkerInAnotherLanguageCallsCodeThatLiesBesideItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, row := range []struct{ driver, called, want string }{
			{"go", "python", cart},
			{"go", "cpp", ""},
			{"python", "python", ""}, // what the job says counts
		} {
			j, o := &Job{Config: Config{Language: row.driver}}, &wirepb.Options{Language: row.called}
			j.InheritFunction(o, &wirepb.Options{Language: "python", Function: cart})
			require.Equal(t, row.want, o.GetFunction(), "%+v", row)
		}
	})
}

func TestADriverNamesItsFunction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &wirepb.Hello{Function: cart, Language: "python", CodePaths: []string{"/own"}, EnvVars: map[string]string{"A": "driver"}}
		require.NoError(t, shop().ResolveHello(h))
		require.Equal(t, []string{"/layer", "/shop", "/own"}, h.GetCodePaths())
		require.Equal(t, "driver", h.GetEnvVars()["A"])
		require.Equal(t, "function", h.GetEnvVars()["B"])

		for _, row := range []struct {
			hello *wirepb.Hello
			code  yr.Code
		}{
			{&wirepb.Hello{Function: cart + "1"}, yr.FunctionNotFound},
			{&wirepb.Hello{Function: cart, Language: "cpp"}, yr.ParamInvalid},
			{&wirepb.Hello{RuntimeEnv: "{"}, yr.ParamInvalid},
		} {
			require.Equal(t, row.code, yr.CodeOf(shop().ResolveHello(row.hello)))
		}
	})
}
