// Package code packs the jars, classes, libraries, modules and executables that a program names by their paths.
//
// Each part becomes a package that is named by its content, so an edit uploads only the parts that it changes. The
// native SDKs follow the same rules (sdk/cpp/core/code_files.cpp), and agent/launch/codecopy is the node's side.
package code

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"slices"
)

// UploadVariable is the environment variable that turns a program's uploads off.
const UploadVariable = "YR_UPLOAD_CODE"

// Limits of the code that is packed together.
const (
	MaxPartBytes = 250 << 20 // leaves room for a zip's headers below the limit of a package
	MaxBytes     = 1 << 30
	MaxParts     = 2000
	MaxEntries   = 60_000 // files and folders that are searched
)

// The languages of parts.
const (
	Python = "python"
	Java   = "java"
	Cpp    = "cpp"
	Go     = "go"
)

// Part is one package of a program's code. A runtime_env lists them under "code", in the order of loading.
type Part struct {
	Language string `json:"language"`       // whose workers load it
	Path     string `json:"path,omitempty"` // as the program names it; empty for a library that others need
	File     string `json:"file,omitempty"` // the path of the only file, if that is not Path
	Name     string `json:"name,omitempty"` // of the only file in the package; empty if it has files of the folder Path
	URI      string `json:"uri"`
}

// Source is a part that has not been packed yet.
type Source struct {
	Part
	Files map[string]string // paths on this machine, by their names in the package
}

// Pack returns a zip that depends only on the names and contents of the files, and sets the URI. It does not compress,
// because every run of a program packs its code to learn the URIs.
func (s *Source) Pack() ([]byte, error) {
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	for _, name := range slices.Sorted(maps.Keys(s.Files)) {
		content, err := os.ReadFile(s.Files[name])
		if err != nil {
			return nil, err
		}
		header := &zip.FileHeader{Name: name}
		header.SetMode(0o755)
		entry, err := archive.CreateHeader(header)
		if err == nil {
			_, err = entry.Write(content)
		}
		if err != nil {
			return nil, err
		}
	}
	err := archive.Close()
	sum := sha256.Sum256(packed.Bytes())
	s.URI = fmt.Sprintf("ds://code-%x.zip", sum[:16])
	return packed.Bytes(), err
}

// checkLimits fails if the sources are too large or too many.
func checkLimits(sources []Source) error {
	var total int64
	for _, s := range sources {
		var size int64
		for _, path := range s.Files {
			info, err := os.Stat(path)
			if err != nil {
				return err
			}
			if size += info.Size(); size > MaxPartBytes {
				return fmt.Errorf("the package with %s would have more than %d MiB", path, MaxPartBytes>>20)
			}
		}
		total += size
	}
	if total > MaxBytes || len(sources) > MaxParts {
		return fmt.Errorf("it has %d MiB in %d packages, and may have %d MiB in %d",
			total>>20, len(sources), MaxBytes>>20, MaxParts)
	}
	return nil
}
