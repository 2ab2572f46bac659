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
	for _, line := range withoutSDK(w.Pip) {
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

// installs returns the arguments of each `pip install`, in order. It writes the files that they need to dir, which pip
// sees as visibleDir.
func (w *Want) installs(dir, visibleDir, sdkVersion string) (installs [][]string, _ error) {
	args, requirements, constraints := w.split()
	var unlocked []string
	for _, arg := range args {
		if file, locked := strings.CutPrefix(arg, packages.Locked); locked {
			installs = append(installs, []string{"--no-deps", "--requirement", file})
		} else {
			unlocked = append(unlocked, arg)
		}
	}
	if len(unlocked)+len(requirements) == 0 {
		return installs, nil
	}
	if sdkVersion != "" {
		constraints = append(constraints, packages.SDKName+"=="+sdkVersion)
	}
	for option, lines := range map[string][]string{"requirement": requirements, "constraint": constraints} {
		name := option + "s.txt"
		text := "\ufeff" + strings.Join(lines, "\n") // UTF-8 in every locale
		if err := w.writeFile(filepath.Join(dir, name), []byte(text)); err != nil {
			return nil, err
		}
		unlocked = append(unlocked, "--"+option, filepath.Join(visibleDir, name))
	}
	return append(installs, unlocked), nil
}

// writeFile writes a file for the installer, which in a container runs as another user.
func (w *Want) writeFile(file string, content []byte) error {
	err := os.WriteFile(file, content, 0o600)
	if err == nil && w.Builder != nil {
		err = os.Chmod(file, 0o644) //nolint:gosec // a parent directory is private
	}
	return yr.Wrap("make an environment", yr.DiskFailed, err)
}
