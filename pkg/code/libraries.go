package code

// Finds the shared libraries that a library needs.

import (
	"cmp"
	"debug/elf"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	// A worker has loaded these libraries before the program's, or they belong to the node's SDK.
	workersLibrary = regexp.MustCompile(
		`^(ld-linux|libyr-|lib(c|m|dl|rt|pthread|stdc\+\+|gcc_s|asan|tsan|datasystem|functionsdk)\.so)`)
	systemFolder = regexp.MustCompile(`^(/usr)?/lib(64)?/`)
)

// Library is what a shared library tells the loader. It is zero for any other file.
type Library struct {
	SOName  string
	Needed  []string
	RPath   []string // folders that the loader searches before $LD_LIBRARY_PATH
	RunPath []string // folders that it searches afterwards
}

// ReadLibrary reads the dynamic section of a file.
func ReadLibrary(path string) Library {
	file, err := elf.Open(path)
	if err != nil {
		return Library{}
	}
	defer file.Close()
	origin := strings.NewReplacer("$ORIGIN", filepath.Dir(path), "${ORIGIN}", filepath.Dir(path))
	read := func(tag elf.DynTag) []string {
		values, _ := file.DynString(tag) // the loader reports a damaged library
		return filepath.SplitList(origin.Replace(strings.Join(values, ":")))
	}
	library := Library{SOName: cmp.Or(read(elf.DT_SONAME)...), Needed: read(elf.DT_NEEDED), RunPath: read(elf.DT_RUNPATH)}
	if len(library.RunPath) == 0 {
		library.RPath = read(elf.DT_RPATH)
	}
	return library
}

// addLibrary adds a library of a code path under its soname. If another library needs it, both mean the same package,
// and the worker loads it once.
func (f *finder) addLibrary(path, file string) {
	if workersLibrary.MatchString(filepath.Base(file)) {
		return
	}
	f.addFile(Cpp, path, file, filepath.Base(cmp.Or(ReadLibrary(file).SOName, file)))
	f.addNeeded(file, filepath.Dir(file))
}

// addNeeded searches as the loader does in a worker, whose $LD_LIBRARY_PATH begins with the code's folder.
func (f *finder) addNeeded(file, codeFolder string) {
	library := ReadLibrary(file)
	folders := slices.Concat(library.RPath, []string{codeFolder, filepath.Join(codeFolder, "lib")},
		filepath.SplitList(os.Getenv("LD_LIBRARY_PATH")), library.RunPath)
	for _, name := range library.Needed {
		if workersLibrary.MatchString(name) || slices.Contains(f.needed, name) {
			continue
		}
		for _, folder := range folders {
			found := filepath.Join(folder, name)
			if filepath.IsAbs(name) {
				found = name
			}
			info, err := os.Stat(found) //nolint:gosec // the program names its own folders
			if err != nil || !filepath.IsAbs(found) {
				continue
			}
			if isInstalled := systemFolder.MatchString(found) || info.Size() > MaxPartBytes; !isInstalled {
				f.needed = append(f.needed, name)
				f.addFile(Cpp, "", found, filepath.Base(name))
				f.addNeeded(found, codeFolder)
			}
			break
		}
	}
}

// LibrariesIn returns the libraries that Find takes from a folder.
func LibrariesIn(folder string) (files []string) {
	entries, _ := os.ReadDir(folder)
	for _, entry := range entries {
		if name := entry.Name(); filepath.Ext(name) == ".so" && !extendsPython(name) && !workersLibrary.MatchString(name) {
			files = append(files, filepath.Join(folder, name))
		}
	}
	return files
}

func extendsPython(name string) bool {
	return filepath.Ext(name) == ".so" && (strings.Contains(name, ".cpython-") || strings.Contains(name, ".abi3."))
}
