package pyenv

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"yr/pkg/packages"
	"yr/pkg/yr"
)

// layout is part of every key: environments of another layout are others.
const layout = "1"

// key names the content of an environment: equal wants have equal keys as long as the
// files that they name have not changed.
func (w *Want) key() (string, error) {
	h := sha256.New()
	say := func(parts ...string) {
		for _, p := range parts {
			fmt.Fprintf(h, "%d:%s", len(p), p)
		}
	}
	say(layout)
	say(w.pins...)
	switch {
	case w.Builder != nil:
		say("image", w.Builder.Key)
		say(w.Pip...)
		if slices.ContainsFunc(w.Pip, dependsOnCode) {
			say(w.Builder.Code)
		}
	case w.Conda != nil:
		say("conda", w.Conda.Home, w.Conda.File)
	case w.UV != "":
		version, _ := filepath.EvalSymlinks(w.Interpreter)
		say("uv", w.Interpreter, version)
		digest(h, w.UV)
		digest(h, w.lockFile())
	default:
		program, err := exec.LookPath(w.Interpreter)
		if err != nil {
			return "", yr.E("make an environment", yr.ParamInvalid, "interpreter %s: %v", w.Interpreter, err)
		}
		// Not resolved: a virtual environment is told by the link's own place. What the link leads to tells versions.
		version, _ := filepath.EvalSymlinks(program)
		say("pip", program, version)
		if w.LacksSDKDependencies {
			say(sdkDependencies...)
		}
		args, requirements, constraints := w.split()
		say(slices.Concat(args, requirements)...)
		for _, line := range constraints {
			say(packages.Constraint, line)
		}
		for i, arg := range args {
			path := w.fileOf(arg)
			if path == "" {
				continue
			}
			digest(h, path)
			if including.MatchString(arg) || i > 0 && including.MatchString(args[i-1]) {
				included, _ := packages.ReadRequirements(w.Dir, path) // pip will say what is wrong
				say(included...)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(w.Env)) {
		say(name, w.Env[name])
	}
	return hex.EncodeToString(h.Sum(nil)[:16]), nil
}

// fileOf is the file or directory that an argument of pip names, if there is one:
// a wheel, a source tree, a list of requirements, a directory of wheels.
func (w *Want) fileOf(arg string) string {
	if strings.HasPrefix(arg, "--") {
		_, arg, _ = strings.Cut(arg, "=")
	}
	if _, url, ok := strings.Cut(arg, "file://"); ok {
		arg = url
	}
	if before, _, ok := strings.Cut(arg, "["); ok && strings.HasPrefix(arg, ".") && strings.HasSuffix(arg, "]") {
		arg = before // a folder with extras
	}
	if arg == "" {
		return ""
	}
	if !filepath.IsAbs(arg) {
		arg = filepath.Join(w.Dir, arg)
	}
	if _, err := os.Stat(arg); err != nil {
		return ""
	}
	return arg
}

// digest adds the content of a file; of a tree only what changes when a file does.
func digest(h hash.Hash, path string) {
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
		f, err := os.Open(path)
		if err != nil {
			return // pip will say why
		}
		defer f.Close()
		_, _ = io.Copy(h, f)
		return
	}
	_ = filepath.WalkDir(path, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return nil //nolint:nilerr // as above
		}
		if d.IsDir() && name != path && isBuildOutput(path, name) {
			return fs.SkipDir
		}
		if info, err := d.Info(); err == nil && !d.IsDir() {
			fmt.Fprintf(h, "%q %d %d\n", name, info.Size(), info.ModTime().UnixNano())
		}
		return nil
	})
}

// isBuildOutput reports whether installing or importing a source tree writes this folder, which must not change the key.
func isBuildOutput(tree, folder string) bool {
	return folder == filepath.Join(tree, "build") || filepath.Base(folder) == "__pycache__" || filepath.Ext(folder) == ".egg-info"
}
