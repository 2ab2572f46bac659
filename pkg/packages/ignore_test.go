package packages

import (
	"archive/zip"
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func filesOf(t *testing.T, packed []byte) string {
	z, err := zip.NewReader(bytes.NewReader(packed), int64(len(packed)))
	require.NoError(t, err)
	var names []string
	for _, f := range z.File {
		if !f.FileInfo().IsDir() && !strings.HasSuffix(f.Name, "ignore") {
			names = append(names, f.Name)
		}
	}
	return strings.Join(names, " ")
}

func writeIn(t *testing.T, folder, name, text string) {
	require.NoError(t, os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600))
}

func TestPatternsAreThoseOfGitignore(t *testing.T) {
	for patterns, want := range map[string]string{
		"/.env":           "a.key sub/.env sub/b.key",
		".env":            "a.key sub/b.key",
		"**/*.key":        ".env sub/.env",
		"*.key !b.key":    ".env sub/.env sub/b.key",
		"sub/ !sub/b.key": ".env a.key",
		"a.key/ [!a].key": ".env a.key sub/.env",
	} {
		t.Run(patterns, func(t *testing.T) {
			folder, list := folderOf(t, ".env", "a.key", "sub/.env", "sub/b.key"), strings.Fields(patterns)
			require.Equal(t, want, filesOf(t, zipOf(t, folder, list...)), "--exclude")
			filtered, err := Filter(zipOf(t, folder), list...)
			require.NoError(t, err)
			require.Equal(t, want, filesOf(t, filtered.Zip), "--exclude on a zip")

			writeIn(t, folder, ignoreFile, strings.Join(list, "\n"))
			require.Equal(t, want, filesOf(t, zipOf(t, folder)), ignoreFile)
			filtered, err = Filter(zipOf(t, folder, "!*"))
			require.NoError(t, err)
			require.Equal(t, want, filesOf(t, filtered.Zip), "the file in a zip")
		})
	}
}

func TestAnIgnoreFileIsUnderstoodOrRefused(t *testing.T) {
	folder := folderOf(t, "a", "b", "c")
	for _, text := range []string{"a\r\nb\r\n", "a\rb", "\ufeffa\nb  ", "\xff\xfea\x00\r\x00\n\x00b\x00", "\xfe\xff\x00a\x00\n\x00b"} {
		writeIn(t, folder, ignoreFile, text)
		require.Equal(t, "c", filesOf(t, zipOf(t, folder)), "%q", text)
	}
	for _, text := range []string{"a\x00\n\x00", "cl\xe9", "[[:nothing:]]", "[a"} {
		writeIn(t, folder, ignoreFile, text)
		_, err := Zip(folder)
		require.ErrorContains(t, err, ignoreFile, "%q", text)
	}
}

func TestFilesAboveAndBelowTheFolderCount(t *testing.T) {
	top := folderOf(t, ".git/HEAD", "src/.env", "src/a.key", "src/b", "src/lib/b", "src/lib/c")
	writeIn(t, top, ignoreFile, "/src/*.key")
	writeIn(t, top, "src/lib/"+ignoreFile, "b")
	writeIn(t, top, ".gitignore", ".env\n*.key")
	writeIn(t, top, "src/lib/.gitignore", "/c")
	packed, err := Pack(filepath.Join(top, "src"))
	require.NoError(t, err)
	require.Equal(t, ".env b lib/c", filesOf(t, packed.Zip))
	require.Equal(t, []string{".env", "lib/c"}, packed.GitIgnored)
	require.Contains(t, packed.Warning(1), ".env, and 1 more")
}

func TestAFolderThatIsListedAboveKeepsTheOtherPatterns(t *testing.T) {
	top := folderOf(t, ".git/HEAD", "build/[x86]/.env", "build/[x86]/a.key", "build/[x86]/app", "build/[x86]/build/b")
	writeIn(t, top, ignoreFile, "build/\n*x86*\n*.key\n.env")
	require.Equal(t, "app", filesOf(t, zipOf(t, filepath.Join(top, "build/[x86]"))))
}

func TestTheSurveyTellsWhetherAZipCanFit(t *testing.T) {
	folder, content := t.TempDir(), make([]byte, 10<<20)
	for i := range 27 {
		require.NoError(t, os.Symlink("weights", filepath.Join(folder, fmt.Sprint(i))))
	}
	writeIn(t, folder, "weights", string(content))
	require.NoError(t, (&packer{folder: folder}).scan(nil), "zeros")
	_, _ = rand.Read(content)
	writeIn(t, folder, "weights", string(content))
	require.ErrorIs(t, (&packer{folder: folder}).scan(nil), errTooLarge, "noise")
}
