package java

import (
	"archive/zip"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"yr/agent/launch/language"
	"yr/pkg/yr"
)

// Where a worker's own classes are, and where the user's.

const runtimeJar = "yr-runtime-1.0.0.jar"

// userClassPath has, for each code path, the jars below it and then the path itself.
// Those of a program in another language may be as large as site-packages: only their top is read.
func userClassPath(spec *language.Spec, paths []string) []string {
	return classPathIn(os.DirFS, spec, paths)
}

func classPathIn(dirFS func(path string) fs.FS, spec *language.Spec, paths []string) (entries []string) {
	_, javaDriver := spec.Env[sdkVariable]
	for _, path := range paths {
		deep := javaDriver || slices.Contains(spec.CodePaths, path) || !slices.Contains(spec.JobPaths, path)
		_ = fs.WalkDir(dirFS(path), ".", func(name string, d fs.DirEntry, _ error) error {
			switch {
			case d == nil: // a jar, or nothing: a class that is not found names all entries
			case d.IsDir() && name != "." && !deep:
				return fs.SkipDir
			case !d.IsDir() && strings.HasSuffix(name, ".jar"):
				entries = append(entries, filepath.Join(path, name))
			}
			return nil
		})
		entries = append(entries, path)
	}
	program := filepath.SplitList(spec.Env[programVariable])
	entries = append(entries, spec.Replacements.Apply(program...)...)
	for _, path := range slices.Concat(spec.JobPaths, program) {
		resourcesStayed := !javaDriver || strings.HasPrefix(spec.Dir+"/", path+"/")
		if _, isReplaced := spec.Replacements.Paths[path]; isReplaced && resourcesStayed && filepath.Ext(path) != ".jar" {
			entries = append(entries, path)
		}
	}
	return entries
}

// workerJars takes $YR_JAVA_RUNTIME, else the first of: the jar that is installed with the
// binary, the driver's SDK, a jar of the user that bundles the SDK.
func (j *Java) workerJars(env map[string]string, user []string) ([]string, error) {
	if chosen := env[runtimeVariable]; chosen != "" {
		return []string{chosen}, nil
	}
	dir := filepath.Dir(j.opt.Binary)
	installed := filepath.Join(dir, "../lib/yr/java", runtimeJar)
	for _, jars := range [][]string{{filepath.Join(dir, "java", runtimeJar)}, {installed}, filepath.SplitList(env[sdkVariable])} {
		if len(jars) > 0 && !slices.ContainsFunc(jars, missing) {
			return jars, nil
		}
	}
	if i := slices.IndexFunc(user, bundlesWorker); i >= 0 {
		return user[i : i+1], nil
	}
	return nil, yr.E(op, yr.UserCodeLoad, "this node has no %s; %s, put the jar at %s or into the code path, or name it in %s",
		runtimeJar, language.InstallNativeSDKs, installed, runtimeVariable)
}

func missing(path string) bool {
	_, err := os.Stat(path)
	return err != nil
}

// bundlesWorker reports whether a jar has the SDK and what that depends on.
func bundlesWorker(path string) bool {
	jar, err := zip.OpenReader(path)
	if err != nil {
		return false
	}
	defer jar.Close()
	has := func(name string) bool {
		return slices.ContainsFunc(jar.File, func(f *zip.File) bool { return f.Name == name })
	}
	return has(libraryEntry()) && has("org/msgpack/core/MessagePack.class")
}
