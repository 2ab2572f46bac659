package cli

// Finds the changes of files that make --watch deploy again.

import (
	"bytes"
	"io"
	"os"
	"slices"
	"time"

	"yr/pkg/packages"
)

// editorFiles are the swap, backup and state files of editors and file managers, as patterns of gitignore.
var editorFiles = []string{
	".*.sw[a-px]", "4913", "*~", ".#*", "#*#", "*___jb_tmp___", "*___jb_old___", "*.kate-swp", ".goutputstream-*", "*.crswap",
	".idea/", ".vscode/", ".ipynb_checkpoints/", ".DS_Store",
}

// outputFiles are uploaded, but their changes cause no deployment.
var outputFiles = []string{"*.log", "*.tmp", "nohup.out", ".coverage"}

// fileState changes when a file does.
type fileState struct {
	size     int64
	mode     os.FileMode
	modified int64 // nanoseconds
}

// changeScanner lists the states of files, leaving out those that receive the command's own output.
type changeScanner struct {
	out *Output
	// banner is a unique line that the command has printed. It identifies a file that is written through a pipe, as by tee.
	banner  string
	outputs []string // the files that were identified
	last    map[string]fileState
}

// scan takes the files of a tree, and further files that may be missing.
func (s *changeScanner) scan(tree packages.Tree, further []string) map[string]fileState {
	tree.Exclude = slices.Concat(editorFiles, outputFiles, tree.Exclude)
	states := map[string]fileState{}
	paths, err := tree.Files()
	if err != nil {
		states[err.Error()] = fileState{} // the deployment reports it
	}
	for _, path := range append(paths, further...) {
		info, err := os.Stat(path)
		if err != nil || slices.Contains(s.outputs, path) {
			continue
		}
		state := fileState{info.Size(), info.Mode(), info.ModTime().UnixNano()}
		if state != s.last[path] && s.isOutput(path, info) {
			s.outputs = append(s.outputs, path)
			continue
		}
		states[path] = state
	}
	s.last = states
	return states
}

func (s *changeScanner) isOutput(path string, info os.FileInfo) bool {
	for _, stream := range []io.Writer{s.out.Out, s.out.Err} {
		if f, ok := stream.(*os.File); ok {
			if own, err := f.Stat(); err == nil && os.SameFile(own, info) {
				return true
			}
		}
	}
	if !info.Mode().IsRegular() || time.Since(info.ModTime()) > time.Hour {
		return false
	}
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	const tailSize = 256 << 10
	tail, _ := io.ReadAll(io.NewSectionReader(f, max(0, info.Size()-tailSize), tailSize))
	return bytes.Contains(tail, []byte(s.banner))
}
