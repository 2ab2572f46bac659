package cpp

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"yr/agent/launch/language"
)

// Where the C++ SDK is on this node.

// sdkVariable names the SDK's folder: for a node, or among the variables of a job or a call.
const sdkVariable = "YR_CPP_SDK"

// sdkFolders lists where the SDK may be, now or once it is installed.
func sdkFolders(binary string, env map[string]string) (folders []string) {
	if chosen := env[sdkVariable]; chosen != "" {
		return []string{chosen}
	}
	if binary == "" {
		binary, _ = os.Executable()
	}
	dir := filepath.Dir(binary)
	wheels, _ := filepath.Glob(filepath.Join(dir, "../lib*/python3*/*-packages/yr/cpp"))
	folders = append(folders, wheels...)
	folders = append(folders, filepath.Join(dir, "cpp/sdk"), filepath.Join(dir, "../lib/yr/cpp")) // a build tree, a prefix
	for _, lib := range filepath.SplitList(env["LD_LIBRARY_PATH"]) {
		if _, err := os.Stat(filepath.Join(lib, "libyr-api.so")); err == nil {
			folders = append(folders, filepath.Join(lib, ".."))
		}
	}
	return append(folders, "/opt/yr/cpp", "/usr/lib/yr/cpp")
}

// runtime is the stock worker for spec: of the SDK that its variables name, else of the one that its
// driver is linked with, else of this node's. It is empty if there is none.
func (c *Cpp) runtime(spec *language.Spec) string {
	drivers := filepath.Dir(filepath.Dir(spec.Interpreter))
	for _, sdk := range slices.Concat([]string{spec.Env[sdkVariable], drivers}, c.sdks) {
		if !filepath.IsAbs(sdk) {
			continue
		}
		if path, err := exec.LookPath(filepath.Join(sdk, "bin/runtime")); err == nil {
			return path
		}
	}
	return ""
}

func libraryDir(runtime string) string { return filepath.Join(runtime, "../../lib") }

// buildOf changes when the SDK is replaced, so that no worker is forked from the old one.
func buildOf(runtime string) string {
	info, err := os.Stat(filepath.Join(libraryDir(runtime), "libyr-api.so"))
	if err != nil {
		return ""
	}
	return info.ModTime().String()
}
