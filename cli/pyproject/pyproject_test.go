package pyproject

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/packages"
	"yr/pkg/textfile/textfiletest"
	"yr/pkg/yr"
)

func readFiles(t *testing.T, pyproject, lock string) (*Project, error) {
	folder := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(folder, fileName), []byte(pyproject), 0o600))
	if lock != "" {
		require.NoError(t, os.WriteFile(filepath.Join(folder, "uv.lock"), []byte(lock), 0o600))
	}
	return Read(folder)
}

func TestSettings(t *testing.T) {
	const text = `
[project]
name = "My.Shop"
dependencies = ["fastapi"]
optional-dependencies = { all = ["my-shop[Fast_DB,all]"], fast-db = ["psycopg"], test = ["pytest"] }
[tool.yr]
extras = ["all"]
memory = "1.5 GiB"
gpu = 0.5
env = { CITY = "Köln", WORKERS = 4 }
services.web = { entry = "shop.web:make('a:b')", gpu = 0, timeout = "2m", idle-time = 5, pre-stop = "end" }
`
	textfiletest.EachForm(t, text, func(t *testing.T, path string) {
		require.NoError(t, os.Rename(path, filepath.Join(filepath.Dir(path), fileName)))
		p, err := Read(filepath.Dir(path))
		require.NoError(t, err)
		o, web := p.Manifest.Options, p.Manifest.Services[0]
		require.Equal(t, "my-shop", p.Name)
		require.Equal(t, []string{"fastapi", "psycopg"}, p.Manifest.Pip)
		require.Equal(t, []float64{1536, 0.5}, []float64{o.Memory, o.Resources[yr.AnyGPU]})
		require.Equal(t, map[string]string{"CITY": "Köln", "WORKERS": "4"}, o.Env)
		require.Equal(t, "shop.web.make('a:b')", web.Handler)
		require.Equal(t, map[string]float64{}, web.Options.Resources)
		require.Equal(t, yr.Service{Timeout: 120, IdleTime: 5, PreStop: "shop.web.end"}, web.Settings)
	})
}

func TestMistakesNameTheirKey(t *testing.T) {
	for line, want := range map[string]string{
		`module = ["a"]`:          "tool.yr.module is not known; did you mean modules?",
		`modules = "a"`:           "tool.yr.modules must be a list",
		`modules = ["src/a.py"]`:  "the name by which Python imports it",
		`memory = "2 gigs"`:       "tool.yr.memory must be a size",
		`cpu = nan`:               "tool.yr.cpu must be a number",
		`python = 3.10`:           "tool.yr.python must be a string",
		`env.V = 3.10`:            "tool.yr.env.V must be a string",
		`paths = [".."]`:          "not a folder inside the project",
		`extras = ["gpu"]`:        `the extra "gpu" is not in`,
		`services.a.idle_time=1`:  "did you mean idle-time?",
		`services.a.timeout=0.5`:  "tool.yr.services.a.timeout must be whole seconds",
		`services.a.entry="shop"`: "must be MODULE:OBJECT",
		`schedules.a.task="b"`:    "and cron are both needed",
		`name = shop`:             "pyproject.toml, line 3",
	} {
		_, err := readFiles(t, "[project]\n[tool.yr]\n"+line, "")
		require.ErrorContains(t, err, want, line)
	}
}

const lockedProject = `
[project]
name = "shop"
dependencies = ["Web[Fast] >= 1.0, <2", "openyuanrong"]
[tool.yr]
modules = ["shop"]
`

const lock = `
version = 1
[[package]]
name = "shop"
source = { editable = "." }
dependencies = [{ name = "web", extra = ["fast"] }, { name = "openyuanrong" }]
dev-dependencies.dev = [{ name = "unused" }]
metadata.requires-dist = [{ name = "web", extras = ["fast"], specifier = ">=1,<2" }]
[[package]]
name = "web"
version = "1.1"
source = { registry = "https://pypi.org/simple" }
dependencies = [{ name = "array", version = "1", marker = "old" }, { name = "array", version = "2", marker = "new" }]
optional-dependencies = { fast = [{ name = "loop", marker = "a or b" }], other = [{ name = "unused" }] }
wheels = [{ hash = "sha256:aa" }]
sdist = { hash = "sha256:bb" }
[[package]]
name = "array"
version = "1"
source = { registry = "https://example.com/simple" }
dependencies = [{ name = "loop", marker = "c" }]
[[package]]
name = "array"
version = "2"
source = { registry = "https://example.com/simple" }
[[package]]
name = "loop"
source = { git = "https://example.com/loop?subdirectory=a%2Fb&tag=v1#abc" }
dependencies = [{ name = "web" }]
[[package]]
name = "openyuanrong"
source = { registry = "https://pypi.org/simple" }
dependencies = [{ name = "unused" }]
[[package]]
name = "unused"
`

func TestALockBecomesRequirementsWithMarkersAndHashes(t *testing.T) {
	p, err := readFiles(t, lockedProject, lock)
	require.NoError(t, err)
	var files []string
	for _, line := range p.Manifest.Pip {
		files = append(files, strings.TrimSpace(p.Tree.Generated[strings.TrimPrefix(line, packages.Locked)]))
	}
	require.Equal(t, []string{
		"web==1.1 --hash=sha256:aa --hash=sha256:bb",
		"# without hashes\nloop @ git+https://example.com/loop@abc#subdirectory=a/b ; (a or b) or (old) and (c)",
		"--index-url https://example.com/simple\n# without hashes\narray==1 ; (old)\narray==2 ; (new)",
	}, files)
}

func TestAnOutdatedLockIsRefused(t *testing.T) {
	for old, edited := range map[string]string{"1.0": "1.5", "[Fast]": "[fast,other]", "openyuanrong": "unused"} {
		_, err := readFiles(t, strings.Replace(lockedProject, old, edited, 1), lock)
		require.ErrorContains(t, err, "run `uv lock`", edited)
	}
}

func TestConflictingExtrasAreDecided(t *testing.T) {
	got := decideExtras("extra == 'extra-4-shop-cpu' or extra == 'extra-4-shop-gpu'", "shop", []string{"cpu"})
	require.Equal(t, "python_version >= '0' or python_version < '0'", got)
}

func TestAScriptSavedOnWindowsHasPlainLineEnds(t *testing.T) {
	p, err := readFiles(t, "[tool.yr]\r\nbuild = '''a\r\nb'''\r\n", "")
	require.NoError(t, err)
	require.Equal(t, "a\nb", p.Manifest.Build)
}

func TestTheNearestProjectGivesTheEditionWithoutBeingAnApplication(t *testing.T) {
	for text, want := range map[string]string{
		"[tool.yr]\nedition = '0.5'":    "0.5",
		"[tool.other]\nedition = '0.5'": "",
		"this is [not TOML":             "",
	} {
		folder := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(folder, fileName), []byte(text), 0o600))
		found, err := Edition(filepath.Join(folder, "src", "shop"))
		require.NoError(t, err)
		require.Equal(t, want, string(found))
		_, err = Name(folder)
		require.Error(t, err, text)
	}
}

func TestCurrentSecretsOverridesTheEdition(t *testing.T) {
	for line, want := range map[string]bool{"": true, "current_secrets = false": false} {
		p, err := readFiles(t, "[tool.yr]\nname = 'shop'\nedition = '0.5'\n"+line, "")
		require.NoError(t, err)
		require.Equal(t, want, p.Manifest.HasCurrentSecrets())
	}
}
