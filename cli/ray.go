package cli

// `yr ray`, which starts Python with the layer for Ray.

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"yr/pkg/yr"
)

const rayRulesVariable = "YR_RAY_STRICT"

// rayLauncher is `python -m yr.ray`, with a message that says what to do if the package is missing.
const rayLauncher = `import importlib.util, os, sys
if sys.path[0] == "":
    sys.path[0] = os.getcwd()
package = importlib.util.find_spec("yr")
if not package or not package.origin:
    sys.exit("yr ray: %s lacks the package yr; install openyuanrong for it, or set YR_PYTHON" % sys.executable)
from yr.ray.__main__ import main
sys.exit(main(sys.argv[1:]))`

// RunRay replaces this process with the program, so that signals and the exit status are the program's own.
func RunRay(args []string) error {
	python, err := exec.LookPath(cmp.Or(os.Getenv("YR_PYTHON"), pythonOfOwnEnvironment(), "python3"))
	if err != nil {
		return yr.E("run a program for Ray", yr.ParamInvalid, "%v; install Python 3.9 or newer, or set YR_PYTHON", err)
	}
	if err := os.Setenv(rayRulesVariable, cmp.Or(os.Getenv(rayRulesVariable), "1")); err != nil {
		return err
	}
	err = syscall.Exec(python, append([]string{python, "-c", rayLauncher}, args...), os.Environ())
	return yr.Wrap("run "+python, yr.ParamInvalid, err)
}

// pythonOfOwnEnvironment returns the interpreter of the virtual environment in which this binary is installed, or "".
func pythonOfOwnEnvironment() string {
	self, _ := os.Executable()
	if _, err := os.Stat(filepath.Join(self, "../../pyvenv.cfg")); err != nil {
		return ""
	}
	return filepath.Join(filepath.Dir(self), "python3")
}
