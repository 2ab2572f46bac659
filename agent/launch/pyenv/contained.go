package pyenv

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"yr/agent/launch/language"
	"yr/pkg/packages"
	"yr/pkg/yr"
)

// Environments for workers in images. Their files are not trusted, so the node only mounts them.

const (
	containedDir = "contained" // below a private directory, which keeps the node's users from running its programs
	doneFile     = "installed"
	maxOutput    = 16 << 20
)

var mayNameFile = regexp.MustCompile(`^\s*[-.]|/|\.(whl|zip|gz)\b`)

// dependsOnCode reports whether the same line may install something else with another working directory.
func dependsOnCode(line string) bool {
	return mayNameFile.MatchString(line) && !strings.HasPrefix(line, packages.Locked)
}

// installScript is makeVenv inside a container. It finds its input in the environment's directory.
const installScript = `import sys
del sys.path[0]  # the working directory has the user's modules
import glob, importlib.util, json, pathlib, shutil, subprocess, venv
if not importlib.util.find_spec("pip"):
    sys.exit("the image has no pip; add pip or the packages to the image")
home = pathlib.Path(sys.argv[1])
installs, metadata = json.loads((home / "pip.json").read_bytes())
venv.create(home, symlinks=True)
with open(glob.glob(f"{home}/lib/*/site-packages")[0] + "/` + parentFile + `", "w") as file:
    subprocess.run([sys.executable, "-c", sys.argv[2]], stdout=file, check=True)
command = [home / "bin/python"]
placeholder = pathlib.Path(file.name).with_name("` + placeholderDir + `")
if metadata:
    placeholder.mkdir()
    (placeholder / "METADATA").write_text(metadata)
if all(subprocess.call(command + args) == 0 for args in installs or []):
    shutil.rmtree(placeholder, ignore_errors=True)
    (home / "` + doneFile + `").touch()`

// ContainedDir returns the directory of an environment that a Builder has made.
func (e *Environment) ContainedDir() string {
	return filepath.Join(filepath.Dir(e.Use.Name()), envDir, containedDir)
}

func (s *Store) makeContained(ctx context.Context, parent string, want Want, report func(string)) (a about, err error) {
	a.What = "pip install " + hashes.ReplaceAllString(strings.Join(want.Pip, " "), "")
	report(a.What)
	dir := filepath.Join(parent, containedDir)
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.Chmod(dir, 0o755)); err != nil { //nolint:gosec // for the image's user
		return a, yr.Wrap("make an environment", yr.DiskFailed, err)
	}
	version := s.placeholderVersion(want)
	install := strings.Fields("-I -m pip install --disable-pip-version-check --no-input --no-cache-dir --progress-bar=off")
	installs, err := want.steps(dir, language.PackagesDir, version, install)
	if err != nil {
		return a, err
	}
	input, _ := json.Marshal([]any{installs, placeholderMetadata(version)}) // only strings
	if err := want.writeFile(filepath.Join(dir, "pip.json"), input); err != nil {
		return a, err
	}
	read, write := io.Pipe()
	tail := make(chan string)
	go func() {
		text := (&command{tell: report}).listen(io.LimitReader(read, maxOutput))
		_ = read.CloseWithError(errors.New("it printed more than 16 MiB"))
		tail <- text
	}()
	err = want.Builder.Run(ctx, dir, []string{"python3", "-c", installScript, language.PackagesDir, siteDirs}, want.Env, write)
	_ = write.Close()
	output := <-tail
	if err != nil {
		output += err.Error()
	} else if _, err := os.Lstat(filepath.Join(dir, doneFile)); err == nil {
		return a, nil
	}
	return a, yr.E("runtime_env", yr.UserCodeLoad, "%s failed in the image:\n%s", a.What, strings.TrimSpace(output))
}
