package code

// Finds the code among the files of a code path, and divides it into parts.

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Find returns the parts of the code at some absolute paths. A path without code has none, because it may mean a
// folder of the nodes.
func Find(paths []string) ([]Source, error) {
	var f finder
	for i, path := range paths {
		info, err := os.Stat(path)
		switch {
		case err != nil, slices.Contains(paths[:i], path):
		case info.IsDir():
			if err := f.addFolder(path, info); err != nil {
				return nil, err
			}
		case filepath.Ext(path) == ".jar":
			f.addFile(Java, path, path, filepath.Base(path))
		case filepath.Ext(path) == ".so":
			f.addLibrary(path, path)
		case filepath.Ext(path) == ".zip", filepath.Ext(path) == ".whl":
			f.addFile(Python, path, path, filepath.Base(path))
		}
	}
	return f.sources, checkLimits(f.sources)
}

// Executable returns the part for a Go program that workers know by a path, and that is read from a file.
func Executable(path, file string) (Source, error) {
	name := filepath.Base(path)
	s := Source{Part{Language: Go, Path: path, Name: name}, map[string]string{name: file}}
	return s, checkLimits([]Source{s})
}

type finder struct {
	sources []Source
	entries int      // files and folders that have been searched
	needed  []string // names of the needed libraries that have been added
}

func (f *finder) addFile(language, path, file, name string) {
	part := Part{Language: language, Path: path, Name: name}
	if file != path {
		part.File = file
	}
	f.sources = append(f.sources, Source{part, map[string]string{name: file}})
}

func (f *finder) addFolder(path string, info fs.FileInfo) error {
	names, err := f.list(path, "", []fs.FileInfo{info})
	if err != nil {
		return err
	}
	modules, classes := map[string]string{}, map[string]string{}
	for _, name := range names {
		file, extension, isAtTop := filepath.Join(path, name), filepath.Ext(name), !strings.Contains(name, "/")
		switch {
		case extension == ".py", extendsPython(name):
			modules[name] = file
		case extension == ".jar" && isAtTop:
			f.addFile(Java, path, file, filepath.Base(name))
		case extension == ".so" && isAtTop:
			f.addLibrary(path, file)
		case extension == ".class", strings.HasPrefix(name, "META-INF/"):
			classes[name] = file
		}
	}
	if len(modules) > 0 {
		f.sources = append(f.sources, Source{Part{Language: Python, Path: path}, modules})
	}
	if len(classes) > 0 {
		f.sources = append(f.sources, Source{Part{Language: Java, Path: path}, classes})
	}
	return nil
}

// list returns the files below root/folder, relative to root. It follows links, except those to the folders in above.
func (f *finder) list(root, folder string, above []fs.FileInfo) (names []string, _ error) {
	entries, _ := os.ReadDir(filepath.Join(root, folder)) // the program cannot load what it cannot read
	if f.entries += len(entries); f.entries > MaxEntries {
		return nil, fmt.Errorf("%s has more than %d files and folders", root, MaxEntries)
	}
	for _, entry := range entries {
		name := filepath.Join(folder, entry.Name())
		info, err := os.Stat(filepath.Join(root, name))
		isCycle := func(parent fs.FileInfo) bool { return os.SameFile(parent, info) }
		switch {
		case err != nil, strings.HasPrefix(entry.Name(), "."):
		case info.Mode().IsRegular():
			names = append(names, name)
		case info.IsDir() && !hasInstalledPackages(filepath.Join(root, name)) && !slices.ContainsFunc(above, isCycle):
			below, err := f.list(root, name, append(above, info))
			if err != nil {
				return nil, err
			}
			names = append(names, below...)
		}
	}
	return names, nil
}

func hasInstalledPackages(folder string) bool {
	has := func(name string) bool {
		_, err := os.Stat(filepath.Join(folder, name))
		return err == nil
	}
	return filepath.Base(folder) == "node_modules" || has("pyvenv.cfg") || has("conda-meta")
}
