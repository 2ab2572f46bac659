package python

import (
	"os"
	"path"
	"path/filepath"
	"time"
)

// sourceTime is the modification time of every extracted file. Python compares it with the time in a bytecode file,
// so bytecode that was compiled from one copy of the SDK is valid for every other copy.
var sourceTime = time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC)

// shareBytecode links each __pycache__ directory of the SDK in target to the user's cache directory. A new node, such
// as a temporary cluster, then need not compile the SDK before it starts its first worker.
//
// Errors are ignored: without a link, or with a dangling link, Python compiles the sources.
func shareBytecode(target string, all sources) {
	cache := bytecodeCache(filepath.Base(target))
	done := map[string]bool{}
	for _, s := range all {
		dir := filepath.FromSlash(path.Dir(s.path))
		if done[dir] {
			continue
		}
		done[dir] = true
		link, shared := filepath.Join(target, dir, "__pycache__"), filepath.Join(cache, dir)
		if old, err := os.Readlink(link); err == nil && old != shared {
			_ = os.Remove(link)
		}
		if cache != "" && os.MkdirAll(shared, 0o700) == nil {
			_ = os.Symlink(shared, link)
		}
	}
}

// bytecodeCache returns the directory for the bytecode of the SDK with this hash. It returns "" unless the user's
// cache directory exists and only this user can write to it, because workers run the bytecode.
func bytecodeCache(hash string) string {
	base, err := os.UserCacheDir()
	if err != nil || ours(base) != nil {
		return ""
	}
	return filepath.Join(base, "yr", "bytecode", hash)
}
