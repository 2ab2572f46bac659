package cli

// `yr new go`. The module yr has no address from which Go could fetch it, and requires all that the daemon needs. So a
// project gets a copy of the SDK's packages, as a module that requires only what they import.

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"yr/pkg/textfile"
)

// GoSources has the Go SDK, the packages that it imports and goExample, at their paths in the repository. Package main
// sets it.
var GoSources fs.FS

const (
	goExample   = "examples/go/squares"
	goSDKFolder = "yrsdk"
	// goSDKMark begins the go.mod of a copy, and allows a later version to replace its folder.
	goSDKMark = "// Written by `yr new go-sdk`, which replaces this whole folder. Do not edit it.\n"
)

// goSDKModules are those that the SDK imports.
var goSDKModules = []string{
	"github.com/cespare/xxhash/v2", "go.opentelemetry.io/otel", "go.opentelemetry.io/otel/trace", "golang.org/x/sys",
	"google.golang.org/protobuf",
}

// newGoProject writes a module into an empty folder.
func newGoProject(dir, version string, out *Output) error {
	example, err := fs.Sub(GoSources, goExample)
	if err != nil {
		return err
	}
	if err := os.CopyFS(dir, example); err != nil {
		return err
	}
	module := "module app\n\n" + goRequirements(" // indirect") + "\nrequire yr v0.0.0\n\nreplace yr => ./" + goSDKFolder + "\n"
	var sums strings.Builder
	for _, words := range goSourceLines("go.sum", goSDKModules...) {
		sums.WriteString(strings.Join(words, " ") + "\n")
	}
	err = errors.Join(
		writeSource(dir, "go.mod", module), writeSource(dir, "go.sum", sums.String()),
		writeGoSDK(filepath.Join(dir, goSDKFolder), version))
	if err == nil {
		out.Printf("%s, run this in %s:\n  go run .\n", clusterAdvice, dir)
	}
	return err
}

// newGoSDK adds the SDK to a module, or replaces the copy of another version.
func newGoSDK(dir, version string, out *Output) error {
	if _, err := os.Stat(filepath.Join(dir, "go.mod")); err != nil {
		return fmt.Errorf("%w; name the folder of a Go module", err)
	}
	folder := filepath.Join(dir, goSDKFolder)
	module, _ := textfile.ReadRaw(filepath.Join(folder, "go.mod"), textfile.MaxBytes)
	if _, err := os.Lstat(folder); err == nil && !bytes.HasPrefix(module, []byte(goSDKMark)) {
		return fmt.Errorf("%s was not written by yr; move it away", folder)
	}
	if err := os.RemoveAll(folder); err != nil {
		return err
	}
	if err := writeGoSDK(folder, version); err != nil {
		return err
	}
	out.Printf("Run this in %s:\n  go mod edit -require yr@v0.0.0 -replace yr=./%s\n  go mod tidy\n", dir, goSDKFolder)
	return nil
}

func writeGoSDK(dir, version string) error {
	module := goSDKMark + "// It has the Go SDK of yr " + version + ".\nmodule yr\n\n" + goRequirements("")
	if err := writeSource(dir, "go.mod", module); err != nil {
		return err
	}
	return fs.WalkDir(GoSources, ".", func(path string, entry fs.DirEntry, err error) error {
		isOfSDK := !strings.HasPrefix(path, "go.") && !strings.HasPrefix(path, goExample) && !strings.HasSuffix(path, "_test.go")
		if err != nil || entry.IsDir() || !isOfSDK {
			return err
		}
		text, err := fs.ReadFile(GoSources, path)
		if err != nil {
			return err
		}
		return writeSource(dir, path, string(text))
	})
}

// goRequirements returns the version of Go and those of goSDKModules, as lines of a go.mod.
func goRequirements(comment string) string {
	text := "go " + goSourceLines("go.mod", "go")[0][1] + "\n\nrequire (\n"
	modules := goSourceLines("go.mod", goSDKModules...)
	slices.SortFunc(modules, slices.Compare)
	for _, words := range modules {
		text += "\t" + words[0] + " " + words[1] + comment + "\n"
	}
	return text + ")\n"
}

// goSourceLines returns the words of an embedded file's lines that begin with one of some words.
func goSourceLines(file string, firstWords ...string) (lines [][]string) {
	text, _ := fs.ReadFile(GoSources, file)
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) > 1 && slices.Contains(firstWords, words[0]) {
			lines = append(lines, words)
		}
	}
	return lines
}

//nolint:gosec // The user names the folder, and the umask decides who reads sources.
func writeSource(dir, name, text string) error {
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(text), 0o666)
}
