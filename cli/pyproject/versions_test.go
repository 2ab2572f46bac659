package pyproject

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/packages"
	"yr/pkg/textfile/textfiletest"
)

// readWith reads a project that has one further file.
func readWith(t *testing.T, pyproject, name, text string) (*Project, error) {
	folder := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(folder, fileName), []byte("tool.yr.name = 'a'\n"+pyproject), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600))
	return Read(folder)
}

func TestTheRequiredPython(t *testing.T) {
	for _, c := range []struct{ pyproject, pinned, want, failure string }{
		{pyproject: "project.requires-python = '>=3.10'", pinned: "3.12.4\n3.11", want: ">=3.10,==3.12.*"},
		{pyproject: "tool.yr.python = '3.13'", pinned: "3.12", want: "==3.13.*"},
		{pyproject: "tool.yr.image = 'python'", pinned: "3.12"},
		{pinned: "cpython-3.12.1-linux-x86_64-gnu", want: "==3.12.*"},
		{pinned: "3.8", failure: "yr needs 3.9 or newer"},
		{pyproject: "project.requires-python = '>=3.13'", pinned: "3.12", failure: "also requires >=3.13"},
		{pyproject: "project.requires-python = 'new'", failure: `requires-python: "new" is no requirement`},
	} {
		p, err := readWith(t, c.pyproject, ".python-version", c.pinned)
		if c.failure != "" {
			require.ErrorContains(t, err, c.failure)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, c.want, p.Manifest.Python)
	}
	p, err := readWith(t, "", ".python-version", "my-virtualenv")
	require.NoError(t, err)
	require.Contains(t, p.Warnings[0], ".python-version is ignored")

	textfiletest.EachForm(t, "# für alle\n3.12\n", func(t *testing.T, path string) {
		p := new(Project)
		require.NoError(t, p.readPythonVersion(path))
		require.Equal(t, "==3.12.*", p.Manifest.Python)
	})
}

func TestPoetrysConstraintsOnPython(t *testing.T) {
	for constraint, want := range map[string]string{
		"^3.11": ">=3.11", "~3.11.2": "==3.11.*,>=3.11.2", "~=3.11": "~=3.11", "3.12": "==3.12.*", ">=3.9 <4": ">=3.9,<4", "*": "",
	} {
		require.Equal(t, want, fromPoetry(constraint))
	}
}

func TestNoFileOfVersionsIsIgnoredSilently(t *testing.T) {
	for _, pyproject := range []string{"", "project.name = 'a'", "project.dynamic = ['dependencies']"} {
		p, err := readWith(t, pyproject, "requirements.txt", "web==1")
		require.NoError(t, err)
		require.Equal(t, []string{"web==1"}, p.Manifest.Pip)
	}
	p, err := readWith(t, "project.dependencies = ['web']", "requirements.txt", "web==1")
	require.NoError(t, err)
	require.Equal(t, []string{"web"}, p.Manifest.Pip)
	require.Contains(t, p.Warnings[0], `set requirements = "requirements.txt"`)

	t.Setenv("PATH", "")
	_, err = readWith(t, "project.dependencies = ['web']", "poetry.lock", "")
	require.ErrorContains(t, err, "pipx install poetry")
}

func TestAPylockBecomesRequirements(t *testing.T) {
	const text = `
lock-version = "1.0"
requires-python = ">=3.12"
default-groups = ["main"]
[[packages]]
name = "web"
version = "1"
marker = "'main' in dependency_groups or 'fast' in extras"
wheels = [{ url = "https://files.pythonhosted.org/web.whl", hashes.sha256 = "aa" }]
[[packages]]
name = "loop"
vcs = { type = "git", url = "https://example.com/loop", commit-id = "abc" }
[[packages]]
name = "own"
version = "2"
sdist = { url = "https://example.com/own-2.tar.gz", hashes.sha256 = "bb" }
`
	p, err := readWith(t, "project.dependencies = ['Web']", "pylock.toml", text)
	require.NoError(t, err)
	var files []string
	for _, line := range p.Manifest.Pip {
		files = append(files, strings.TrimSpace(p.Tree.Generated[strings.TrimPrefix(line, packages.Locked)]))
	}
	require.Equal(t, []string{
		"web==1 ; python_version >= '0' or python_version < '0' --hash=sha256:aa",
		"# without hashes\nloop @ git+https://example.com/loop@abc",
		"--no-index\n--find-links https://example.com/own-2.tar.gz\nown==2 --hash=sha256:bb",
	}, files)
	require.Equal(t, ">=3.12", p.Manifest.Python)

	_, err = readWith(t, "project.dependencies = ['new']", "pylock.toml", text)
	require.ErrorContains(t, err, `out of date, because it lacks "new"`)
	_, err = readWith(t, "", "pylock.toml", "lock-version = '2.0'")
	require.ErrorContains(t, err, "yr reads version 1")
}
