package packages

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

func TestRequirementsInEveryEncoding(t *testing.T) {
	const text = "one>=1, \\\r\n<2\u00a0# für später\r\n\r\n# a path: C:\\\n./two#egg=two\rthree==3 \\\n --hash=sha256:00 \\"
	for _, e := range []encoding.Encoding{
		unicode.UTF8, unicode.UTF8BOM,
		unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
		utf32.UTF32(utf32.LittleEndian, utf32.UseBOM), utf32.UTF32(utf32.BigEndian, utf32.UseBOM),
	} {
		saved, err := e.NewEncoder().String(text)
		require.NoError(t, err)
		require.Equal(t, []string{"one>=1, <2", "./two#egg=two", "three==3  --hash=sha256:00"}, Requirements(saved), e)
	}
	saved, err := charmap.Windows1252.NewEncoder().String("one # für später")
	require.NoError(t, err)
	require.Equal(t, []string{"one"}, Requirements(saved))
}

func TestRequirementsOfSeveralFiles(t *testing.T) {
	files := fstest.MapFS{}
	for name, text := range map[string]string{
		"app/needs/all.txt":    "-rweb.txt\n--constraint='../my pins.txt'\n-r https://example.org/more.txt\n-f wheels\n-f elsewhere",
		"app/needs/web.txt":    "flask",
		"app/needs/wheels/x":   "",
		"app/my pins.txt":      "--pre\nflask<4\n--requirement needs/web.txt",
		"circle.txt":           "-r ./circle.txt",
		"broken.txt":           "-r gone.txt",
		"unmarked.txt":         "a\x00b\x00",
		"plain/pyproject.toml": "\ufeff[project]\ndependencies = ['rich; os_name == \"posix\"']",
		"app/pyproject.toml":   "[project]\ndynamic = ['dependencies']\n[tool.setuptools.dynamic]\ndependencies = {file = ['needs/web.txt']}",
		"poet/pyproject.toml":  "[project]\nname = 'x'\n[tool.poetry.dependencies]\nrich = '^13'",
	} {
		files[name] = &fstest.MapFile{Data: []byte(text)}
	}
	t.Chdir(t.TempDir())
	require.NoError(t, os.CopyFS(".", files))

	pip, err := ReadRequirements("app", "app/needs/all.txt", "plain/pyproject.toml", "app/pyproject.toml")
	require.NoError(t, err)
	require.Equal(t, []string{
		"flask", "--pre", Constraint + "flask<4", "flask", "-r https://example.org/more.txt", "-f needs/wheels", "-f elsewhere",
		`rich; os_name == "posix"`, "flask",
	}, pip)

	for file, why := range map[string]string{
		"circle.txt":          "includes itself",
		"broken.txt":          `broken.txt has "-r gone.txt"`,
		"unmarked.txt":        "save the file as UTF-8",
		"poet/pyproject.toml": "export them",
	} {
		_, err := ReadRequirements("", file)
		require.ErrorContains(t, err, why)
	}
}
