package pyproject

// The edition of the project that a folder belongs to. sdk/python/yr/_base/project.py finds it in the same way.

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"

	"yr/pkg/edition"
	"yr/pkg/textfile"
	"yr/pkg/yr"
)

const editionKey = "edition"

// maySetEdition matches the files that must be valid TOML. Others may be broken, as they could be before editions.
var maySetEdition = regexp.MustCompile(`(?s)\byr\b.*\bedition["']?\s*=`)

// Edition returns the edition in the nearest pyproject.toml at or above a folder. It is empty if there is none.
func Edition(folder string) (edition.Edition, error) {
	file := Nearest(folder)
	text, err := textfile.Read(file)
	if file == "" || errors.Is(err, os.ErrPermission) || err == nil && !maySetEdition.Match(text) {
		return "", nil
	}
	var doc struct{ Tool struct{ Yr map[string]any } }
	if err := readTOML(file, &doc); err != nil {
		return "", yr.Wrap("read the edition", yr.ParamInvalid, err)
	}
	t := &table{path: "tool.yr", values: doc.Tool.Yr, mistakes: new([]error)}
	found := readEdition(t)
	return found, yr.Wrap(file, yr.ParamInvalid, errors.Join(*t.mistakes...))
}

// Nearest returns the path of the first pyproject.toml at or above a folder, or "".
func Nearest(folder string) string {
	folder, err := filepath.Abs(folder)
	for last := ""; err == nil && folder != last; last, folder = folder, filepath.Dir(folder) {
		file := filepath.Join(folder, fileName)
		if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() {
			return file
		}
	}
	return ""
}

func readEdition(t *table) edition.Edition {
	found, err := edition.Parse(t.text(editionKey))
	if err != nil {
		t.fail(editionKey, "is wrong: %s", yr.Reason(err))
	}
	return found
}
