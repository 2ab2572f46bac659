package pyenv

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"yr/agent/launch/language"
	"yr/pkg/yr"
)

// Environments for workers in images. Their files are not trusted, so the node only mounts them.

const (
	containedDir = "contained" // below a private directory, which keeps the node's users from running its programs
	doneFile     = "installed"
	maxOutput    = 16 << 20
)

var mayNameFile = regexp.MustCompile(`^\s*[-.]|/|\.(whl|zip|gz)\b`)

// installScript is makeVenv inside a container. It finds its input in the environment's directory.
const installScript = `import sys
del sys.path[0]  # the working directory has the user's modules
import glob, importlib.util, json, pathlib, subprocess, venv
if not importlib.util.find_spec("pip"):
    sys.exit("the image has no pip; add pip or the packages to the image")
home = pathlib.Path(sys.argv[1])
args, requirements, constraints = json.loads((home / "pip.json").read_bytes())
venv.create(home, symlinks=True)
with open(glob.glob(f"{home}/lib/*/site-packages")[0] + "/` + parentFile + `", "w") as file:
    subprocess.run([sys.executable, "-c", sys.argv[2]], stdout=file, check=True)
command = [home / "bin/python", "-I", "-m", "pip", "install", "--disable-pip-version-check", "--no-input", "--no-cache-dir", "--progress-bar=off"]
for option, lines in ("requirement", requirements), ("constraint", constraints):
    if lines:
        (home / option).write_text("\n".join(lines), "utf-8-sig")
        command += ["--" + option, home / option]
if subprocess.call(command + (args or [])) == 0:
    (home / "` + doneFile + `").touch()`

// ContainedDir returns the directory of an environment that a Builder has made.
func (e *Environment) ContainedDir() string {
	return filepath.Join(filepath.Dir(e.Use.Name()), envDir, containedDir)
}

func makeContained(ctx context.Context, parent string, want Want, report func(string)) (a about, err error) {
	a.What = "pip install " + hashes.ReplaceAllString(strings.Join(want.Pip, " "), "")
	report(a.What)
	dir := filepath.Join(parent, containedDir)
	args, requirements, constraints := want.split()
	input, err := json.Marshal([][]string{args, requirements, constraints})
	file := filepath.Join(dir, "pip.json")
	if err := cmp.Or(err, os.MkdirAll(dir, 0o700), os.WriteFile(file, input, 0o600), os.Chmod(file, 0o644)); err != nil { //nolint:gosec // for the container's user
		return a, yr.Wrap("make an environment", yr.DiskFailed, err)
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
