package pyenv

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"yr/pkg/packages"
	"yr/pkg/yr"
)

// Passes the lines of Want.Pip to pip: as arguments, or in files if the command line cannot express them.

var (
	// onlyInFiles matches a requirement with options of its own, such as hashes; an option with quotes; a variable.
	onlyInFiles = regexp.MustCompile(`^[^-].*\s(--hash|--config-settings|-C)|^-.*["']|\$\{\w+\}`)
	hashes      = regexp.MustCompile(`\s+--hash[= ]\S+`) // left out of messages
	including   = regexp.MustCompile(`^(-[rc]|--requirement|--constraint)($|=)`)
)

// split sorts the lines. An option that was written with its value, like "--find-links /wheels", is two
// arguments, since openYuanrong gives it to a shell. A requirement may have spaces.
func (w *Want) split() (args, requirements, constraints []string) {
	for _, line := range w.Pip {
		line = strings.TrimSpace(line)
		constraint, isConstraint := strings.CutPrefix(line, packages.Constraint)
		switch {
		case isConstraint:
			constraints = append(constraints, constraint)
		case onlyInFiles.MatchString(line):
			requirements = append(requirements, line)
		case strings.HasPrefix(line, "-"):
			args = append(args, strings.Fields(line)...)
		case line != "":
			args = append(args, line)
		}
	}
	return args, requirements, constraints
}

// arguments are those of `pip install`. The files that they need are written to dir.
func (w *Want) arguments(dir string) ([]string, error) {
	args, requirements, constraints := w.split()
	for option, lines := range map[string][]string{"requirement": requirements, "constraint": constraints} {
		if len(lines) == 0 {
			continue
		}
		file := filepath.Join(dir, option+"s.txt")
		if err := os.WriteFile(file, []byte("\ufeff"+strings.Join(lines, "\n")), 0o600); err != nil { // UTF-8 in every locale
			return nil, yr.Wrap("make an environment", yr.DiskFailed, err)
		}
		args = append(args, "--"+option, file)
	}
	return args, nil
}
