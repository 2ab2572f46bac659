package session

import (
	"os"
	"path/filepath"
	"slices"
	"time"
)

// Prune removes the directories of ended sessions in a prefix, except the newest keep that were ready and the newest keep that never were.
// They are counted apart so that a loop of failing starts does not remove the log that has the cause. 0 keeps all.
// A directory that holds anything but logs and the configuration stays: it may be a user's data.
func Prune(prefix string, keep int) {
	entries, _ := os.ReadDir(prefix)
	seen := map[bool]int{}
	for _, e := range slices.Backward(entries) { // names begin with the time
		name := e.Name()
		if _, err := time.Parse(timeLayout, name[:min(len(name), len(timeLayout))]); err != nil || !e.IsDir() || keep == 0 {
			continue
		}
		d := Dir{Prefix: prefix, Path: filepath.Join(prefix, name)}
		if !d.holdsOnlyLogs() {
			continue
		}
		_, err := os.Lstat(filepath.Join(d.Path, "log")) // made by Link
		wasReady := err == nil
		seen[wasReady]++
		if seen[wasReady] > keep {
			d.Remove()
		}
	}
}

// holdsOnlyLogs reports whether d is a session's directory as Clean leaves it. A running session also has a plan and sockets.
func (d Dir) holdsOnlyLogs() bool {
	entries, _ := os.ReadDir(d.Path)
	marked := false
	for _, e := range entries {
		switch e.Name() {
		case marker:
			marked = true
		case "logs", "log", "deploy":
		default: // checkpoints is empty, and the directory with the node's name has only a link
			inside, err := os.ReadDir(filepath.Join(d.Path, e.Name()))
			if err != nil || slices.ContainsFunc(inside, func(e os.DirEntry) bool { return e.Name() != "log" || e.Type()&os.ModeSymlink == 0 }) {
				return false
			}
		}
	}
	return marked
}
