package codecopy

// Checks that native code from another machine can run on this one.

import (
	"cmp"
	"debug/elf"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"yr/pkg/code"
)

var architectures = map[elf.Machine]string{elf.EM_X86_64: "amd64", elf.EM_AARCH64: "arm64"}

// glibcVersions returns the symbol versions of this machine's C library, oldest first, or none if it is not found.
var glibcVersions = sync.OnceValue(func() (versions []string) {
	multiarch, _ := filepath.Glob("/lib/*-linux-gnu/libc.so.6")
	for _, path := range append(multiarch, "/lib64/libc.so.6") {
		file, err := elf.Open(path)
		if err != nil {
			continue
		}
		defined, _ := file.DynamicVersions()
		_ = file.Close()
		if architectures[file.Machine] != runtime.GOARCH {
			continue
		}
		for _, version := range defined {
			if strings.HasPrefix(version.Name, glibcPrefix) {
				versions = append(versions, version.Name)
			}
		}
		break
	}
	return versions
})

const glibcPrefix = "GLIBC_2"

// Check fails if a worker could not load these copies. A contained worker has the libraries of its image, so only
// the architecture is checked.
func Check(copies []Copy, contained bool) error {
	for _, each := range copies {
		if each.Language != code.Cpp && each.Language != code.Go {
			continue
		}
		err := checkPlatform(each.Unpacked(), contained)
		if err != nil {
			return fmt.Errorf("%s %w", each.Original(), err)
		}
	}
	return nil
}

func checkPlatform(path string, contained bool) error {
	const remedy = "build it for that system, or choose other nodes by a label"
	file, err := elf.Open(path)
	if err != nil {
		return fmt.Errorf("is no program or library for Linux, and this node is linux/%s; %s", runtime.GOARCH, remedy)
	}
	defer file.Close()
	if built := cmp.Or(architectures[file.Machine], file.Machine.String()); built != runtime.GOARCH {
		return fmt.Errorf("was built for %s, and this node is linux/%s; %s", built, runtime.GOARCH, remedy)
	}
	versions := glibcVersions()
	if contained || len(versions) == 0 {
		return nil
	}
	newest := versions[len(versions)-1]
	libraries, _ := file.DynamicVersionNeeds() // a static program has none
	for _, library := range libraries {
		for _, need := range library.Needs {
			if library.Name == "libc.so.6" && strings.HasPrefix(need.Dep, glibcPrefix) && !slices.Contains(versions, need.Dep) {
				return fmt.Errorf("needs %s, and this node has %s; %s", need.Dep, newest, remedy)
			}
		}
	}
	return nil
}

// CheckSearchOrder fails if the loader would take a file of this node although the worker is to use a copy. It does so
// for a library that is needed by its path or found by DT_RPATH, since both precede $LD_LIBRARY_PATH.
func CheckSearchOrder(used, all []Copy) error {
	for _, each := range all {
		if each.Language != code.Cpp || len(used) == 0 {
			continue
		}
		loaded := each.Original()
		if slices.Contains(used, each) {
			loaded = each.Unpacked()
		}
		library := code.ReadLibrary(loaded)
		for _, needed := range library.Needed {
			isReplaced := slices.ContainsFunc(used, func(c Copy) bool { return c.Name == filepath.Base(needed) })
			hasNeeded := func(folder string) bool {
				_, err := os.Stat(filepath.Join(folder, needed))
				return err == nil
			}
			if isReplaced && (filepath.IsAbs(needed) || slices.ContainsFunc(library.RPath, hasNeeded)) {
				return fmt.Errorf("%s would load this node's %s instead of the program's; "+
					"link it with -l and -Wl,--enable-new-dtags", each.Original(), needed)
			}
		}
	}
	return nil
}
