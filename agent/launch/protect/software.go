package protect

// Finds the files that installed programs need, so that a tenant can run them from a private folder.

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// pathVariables list files and folders that workers and installers read.
var pathVariables = []string{
	"PYTHONPATH", "PYTHONHOME", "LD_LIBRARY_PATH", "LD_PRELOAD", "CLASSPATH", "JAVA_HOME", "CUDA_HOME", "YR_CONDA_HOME",
	"SSL_CERT_FILE", "SSL_CERT_DIR", "REQUESTS_CA_BUNDLE", "PIP_CERT", "PIP_FIND_LINKS", "UV_FIND_LINKS", "PIP_CONSTRAINT",
	"YR_CPP_SDK", "YR_CPP_LOAD_PATHS", "YR_JAVA_RUNTIME", "YR_JAVA_SDK", "YR_JAVA_PROGRAM", "YR_GO_PROGRAM",
}

// installationMarks are in the top folder of a virtual environment, a conda environment, pyenv and a JDK.
var installationMarks = []string{"pyvenv.cfg", "conda-meta", "shims", "lib/jvm.cfg", "jre"}

// Software returns, for Rules.Readable, what some programs need and what the variables name. Neither may come from a tenant.
func Software(env map[string]string, programs ...string) []string {
	var paths []string
	for _, name := range pathVariables {
		paths = append(paths, filepath.SplitList(env[name])...)
	}
	programs = append(slices.Clone(programs), env["YR_PYTHON"], env["YR_JAVA"])
	for _, dir := range filepath.SplitList(env["PATH"]) {
		paths = append(append(paths, dir), installation(dir)...)
		programs = append(programs, glob(dir+"/python3*", dir+"/java", dir+"/uv")...)
	}
	var bins []string
	for _, program := range Resolve(programs...) {
		paths, bins = append(paths, program), append(bins, filepath.Dir(program))
	}
	slices.Sort(bins)
	for _, bin := range slices.Compact(bins) {
		paths = append(paths, installation(bin)...)
	}
	paths = Resolve(paths...)
	slices.Sort(paths)
	return slices.Compact(paths)
}

// installation returns what belongs to a folder of programs. Of a prefix such as ~/.local that is only code.
func installation(bin string) []string {
	if !filepath.IsAbs(bin) || !slices.Contains([]string{"bin", "condabin", "shims"}, filepath.Base(bin)) {
		return nil
	}
	prefix := filepath.Dir(filepath.Clean(bin))
	paths := []string{bin, prefix + "/lib", prefix + "/lib64", prefix + "/libexec", prefix + "/include"}
	if slices.ContainsFunc(installationMarks, func(mark string) bool { return len(resolve(prefix+"/"+mark)) > 0 }) {
		paths = append(paths, prefix)
	}
	// An editable install names its source in a line of a .pth file, or in a string of a module that setuptools writes.
	site := prefix + "/lib/python3*/*-packages/"
	for _, file := range glob(site+"*.pth", site+"__editable__*.py") {
		text, _ := os.ReadFile(file)
		paths = append(paths, strings.FieldsFunc(string(text), func(c rune) bool { return c == '\n' || c == '\'' })...)
	}
	return paths
}

func glob(patterns ...string) (paths []string) {
	for _, pattern := range patterns {
		found, _ := filepath.Glob(pattern)
		paths = append(paths, found...)
	}
	return paths
}
