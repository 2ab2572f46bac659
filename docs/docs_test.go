// Package docs has the pages for people, and this test of what they point to.
package docs

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ (.+)$`)
	fence   = regexp.MustCompile("(?ms)^```.*?^```$")
	span    = regexp.MustCompile("`([^`]+)`")
	// What a page says of the source: a folder or file such as agent/keys, or the end of a file's path.
	folder = regexp.MustCompile(`^(agent|bench|cli|cmd|configs|daemon|examples|master|pkg|scheduler|scripts|sdk|store|stream|test|testdata)(/[\w.-]+)+$`)
	source = regexp.MustCompile(`^[\w/]+\.(go|py)$`)
)

// Every link leads to a file, and to a heading where it names one; what a page for developers says
// of the source is there.
func TestPagesPointToWhatIsThere(t *testing.T) {
	root, err := filepath.Abs("..")
	require.NoError(t, err)
	files := files(t, root)
	for _, page := range files {
		if !strings.HasSuffix(page, ".md") {
			continue
		}
		text := read(t, page)
		name, err := filepath.Rel(root, page)
		require.NoError(t, err)
		for _, found := range link.FindAllStringSubmatch(text, -1) {
			file, part, _ := strings.Cut(found[1], "#")
			if strings.Contains(file, "://") {
				continue
			}
			target := page
			if file != "" {
				target = filepath.Join(filepath.Dir(page), file)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s links to %s, which is not there", name, found[1])
			} else if part != "" && !anchors(read(t, target))[part] {
				t.Errorf("%s links to %s, which has no such heading", name, found[1])
			}
		}
		if base := filepath.Base(page); base != "architecture.md" && base != "DESIGN.md" && base != "CONTRIBUTING.md" {
			continue
		}
		for _, found := range span.FindAllStringSubmatch(text, -1) {
			named := "/" + found[1]
			if folder.MatchString(found[1]) && !slices.ContainsFunc(files, func(f string) bool { return strings.HasPrefix(f+"/", root+named+"/") }) ||
				source.MatchString(found[1]) && !slices.ContainsFunc(files, func(f string) bool { return strings.HasSuffix(f, named) }) {
				t.Errorf("%s names %s, which is not there", name, found[1])
			}
		}
	}
}

// files are those of the source, and not what was built.
func files(t *testing.T, root string) (list []string) {
	require.NoError(t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case !entry.IsDir():
			list = append(list, path)
		case path != root && (strings.HasPrefix(entry.Name(), ".") || entry.Name() == "build" || entry.Name() == "dist" || entry.Name() == "node_modules"):
			return filepath.SkipDir
		}
		return nil
	}))
	return list
}

func read(t *testing.T, file string) string {
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	return fence.ReplaceAllString(string(text), "")
}

// anchors are the names that the headings of a page have in links.
func anchors(text string) map[string]bool {
	names := map[string]bool{}
	for _, found := range heading.FindAllStringSubmatch(text, -1) {
		var name strings.Builder
		for _, r := range strings.ToLower(found[1]) {
			switch {
			case r == ' ':
				name.WriteRune('-')
			case r == '-' || r == '_' || r >= 'a' && r <= 'z' || r >= '0' && r <= '9':
				name.WriteRune(r)
			}
		}
		names[name.String()] = true
	}
	return names
}

// Error messages and comments name pages by their paths.
func TestTheSourceNamesPagesThatExist(t *testing.T) {
	named := regexp.MustCompile(`(?:^|[^\w/])docs/([\w-]+\.md)`)
	for _, file := range files(t, "..") {
		if !slices.Contains([]string{".go", ".py", ".h", ".cpp", ".java", ".toml", ".yaml", ".yml", ".sh"}, filepath.Ext(file)) ||
			strings.HasSuffix(file, "docs_test.go") {
			continue
		}
		for _, found := range named.FindAllStringSubmatch(read(t, file), -1) {
			assert.FileExists(t, found[1], "%s names it", file)
		}
	}
}

func TestRedirectsLeadFromWhatIsGoneToWhatIsThere(t *testing.T) {
	exists := func(address string) bool {
		file, part, _ := strings.Cut(address, "#")
		_, err := os.Stat(file)
		return err == nil && (part == "" || anchors(read(t, file))[part])
	}
	for line := range strings.Lines(read(t, "redirects.txt")) {
		if from, to, _ := strings.Cut(strings.TrimSpace(line), " "); from != "#" {
			assert.False(t, exists(from), "%s exists, so remove its redirect", from)
			assert.True(t, exists(to), "%s redirects to %s, which is not there", from, to)
		}
	}
}
