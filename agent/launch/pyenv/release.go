package pyenv

// Environments of applications' releases, which record their packages and can be made again from that record.

import (
	_ "embed"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"yr/pkg/packages"
	"yr/pkg/pins"
	"yr/pkg/yr"
)

//go:embed release.py
var releaseScript []byte

// indexOption matches the options of a requirements file that say where pip looks, and which files it accepts.
var indexOption = regexp.MustCompile(
	`^\s*(-[if]|--(index-url|extra-index-url|no-index|find-links|trusted-host|pre|no-binary|only-binary))`)

func (w *Want) isRelease() bool { return w.Env[pins.InstallerVariable] != "" && len(w.Pip) > 0 }

// separatePins moves the pins out of Pip.
func (w *Want) separatePins() {
	if !w.isRelease() {
		return
	}
	var others []string
	for _, line := range w.Pip {
		if constraint, ok := strings.CutPrefix(line, packages.Constraint); ok && pins.Is(constraint) {
			w.pins = append(w.pins, constraint)
		} else {
			others = append(others, line)
		}
	}
	w.Pip = others
}

// findUnpinned returns the environment that was made without pins, if it has them all. The pins usually come from it.
func (s *Store) findUnpinned(want Want) *Environment {
	wanted := want.pins
	if len(wanted) == 0 {
		return nil
	}
	want.pins = nil
	key, err := want.key()
	if err != nil {
		return nil
	}
	e := s.find(key)
	if e != nil && slices.ContainsFunc(wanted, func(pin string) bool { return !slices.Contains(e.pins, pin) }) {
		e.Close()
		return nil
	}
	return e
}

// steps returns the arguments of each run of the environment's Python. command are those that begin `pip install`.
func (w *Want) steps(dir, visibleDir, sdkVersion string, command []string) (steps [][]string, _ error) {
	pinned := *w
	pinned.Pip = slices.Clone(w.Pip)
	for _, pin := range w.pins {
		for i := range w.Pip {
			pinned.Pip[i] = pins.AtCommit(pinned.Pip[i], pin)
		}
		pinned.Pip = append(pinned.Pip, packages.Constraint+pin)
	}
	installs, err := pinned.installs(dir, visibleDir, sdkVersion)
	if err != nil {
		return nil, err
	}
	if w.LacksSDKDependencies {
		installs = append(installs, w.pinnedSDKDependencies())
	}
	if !w.isRelease() {
		for _, args := range installs {
			steps = append(steps, slices.Concat(command, args))
		}
		return steps, nil
	}
	plan, _ := json.Marshal(map[string]any{ // only strings
		"command": command, "installs": installs, "lines": withoutSDK(w.Pip), "pins": w.pins,
		"options": slices.DeleteFunc(slices.Clone(w.Pip), func(line string) bool { return !indexOption.MatchString(line) }),
		"server":  strings.HasSuffix(w.Env[pins.InstallerVariable], pins.WithServer),
	})
	return [][]string{{"-I", filepath.Join(visibleDir, "release.py")}}, errors.Join(
		w.writeFile(filepath.Join(dir, "plan.json"), plan),
		w.writeFile(filepath.Join(dir, "release.py"), releaseScript),
	)
}

func (w *Want) pinnedSDKDependencies() []string {
	args := slices.Clone(sdkDependencies)
	for _, pin := range w.pins {
		name, version := pins.Version(pin)
		if at := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, name+">") }); at >= 0 {
			args[at] = name + "==" + version
		}
	}
	return args
}

// readRecord reads what release.py has written. The installed code may have replaced that file.
func (w *Want) readRecord(dir string) (record pins.Record, _ error) {
	const op = "read the list of installed packages"
	if w.Builder != nil {
		dir = filepath.Join(dir, containedDir)
	}
	file, err := os.OpenFile(filepath.Join(dir, pins.File), os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return record, yr.Wrap(op, yr.DiskFailed, err)
	}
	defer file.Close()
	if err := json.NewDecoder(io.LimitReader(file, pins.MaxBytes)).Decode(&record); err != nil {
		return record, yr.E(op, yr.UserCodeLoad, "it is damaged, or above %d KiB (%v); use a lock file", pins.MaxBytes>>10, err)
	}
	if w.Builder != nil {
		record.Inherited = nil // an image does not change
	}
	return record, nil
}

// isOutdated reports whether a package that the environment takes from the node's Python was upgraded or removed.
func (a *about) isOutdated() bool {
	return slices.ContainsFunc(a.Inherited, func(path string) bool {
		_, err := os.Stat(path)
		return errors.Is(err, os.ErrNotExist)
	})
}
