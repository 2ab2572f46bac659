package codecopy

// Compares a node's own files with the copies of an upload.

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	maxRemembered = 100_000 // files; the Comparer forgets all of them at this number

	// A file that is changed twice within this time may keep its timestamp.
	timestampResolution = 2 * time.Second
)

// Comparer remembers which files were equal, so that further workers read none. Its zero value is ready, and it is safe
// for concurrent use.
type Comparer struct {
	mu    sync.Mutex
	equal map[string]version // by the path of a copied file: the original that was equal to it
}

// version changes with every write to a file. Unlike the time of modification, no tool can preserve it.
type version struct {
	device, inode uint64
	changed       unix.Timespec
}

// has reports whether each file of a copy is at its original path, with the same content.
func (c *Comparer) has(each Copy) bool {
	if each.Name != "" {
		return c.isEqual(each.Original(), each.Unpacked())
	}
	return fs.WalkDir(os.DirFS(each.Dir), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && strings.HasSuffix(name, "__pycache__"): // an earlier worker has written it
			return fs.SkipDir
		case !entry.IsDir() && !c.isEqual(each.Path+"/"+name, each.Dir+"/"+name):
			return fs.ErrNotExist
		}
		return nil
	}) == nil
}

func (c *Comparer) isEqual(original, copied string) bool {
	var stat unix.Stat_t
	if unix.Stat(original, &stat) != nil || stat.Mode&unix.S_IFMT != unix.S_IFREG {
		return false
	}
	current := version{stat.Dev, stat.Ino, stat.Ctim}
	c.mu.Lock()
	known := c.equal[copied] == current
	c.mu.Unlock()
	if known {
		return true
	}
	isSettled := time.Since(time.Unix(stat.Ctim.Unix())) > timestampResolution
	equal := sameContent(original, copied)
	if equal && isSettled {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.equal == nil || len(c.equal) >= maxRemembered {
			c.equal = map[string]version{}
		}
		c.equal[copied] = current
	}
	return equal
}

func sameContent(first, second string) bool {
	a, errA := os.Open(first)
	if errA != nil {
		return false
	}
	defer a.Close()
	b, errB := os.Open(second)
	if errB != nil {
		return false
	}
	defer b.Close()
	var blockA, blockB [32 << 10]byte
	for errA == nil && errB == nil {
		var sizeA, sizeB int
		sizeA, errA = io.ReadFull(a, blockA[:])
		sizeB, errB = io.ReadFull(b, blockB[:])
		if !bytes.Equal(blockA[:sizeA], blockB[:sizeB]) {
			return false
		}
	}
	return isEnd(errA) && isEnd(errB)
}

func isEnd(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) }
