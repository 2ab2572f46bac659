// Package layer provides the writable layers of containers, and keeps those of sandboxes between their runs.
//
// A layer is a directory of the node. With root and a size limit, it has a file with an ext4 file system. Otherwise the
// overlay's directories are in it directly. workloads/sandboxes/DESIGN.md has the reasons.
package layer

import (
	"cmp"
	"os"
	"path/filepath"
	"sync"

	"yr/pkg/space"
	"yr/pkg/userns"
)

// Upper is the overlay's upper directory within a layer's file system.
const Upper = "upper"

// Options configure a Store.
type Options struct {
	Dir       string      // has the kept layers
	DefaultMB int64       // also the largest size; 0: no limit
	Space     *space.Disk // the disk of Dir; may be nil
	Images    Images      // may be nil
}

// Images is the node's cache of images.
type Images interface {
	Retain(digest string)
	Release(digest string)
}

type noImages struct{}

func (noImages) Retain(string)  {}
func (noImages) Release(string) {}

// Store has the layers of a node. It is safe for concurrent use.
type Store struct {
	opt       Options
	templates templates
	flushing  sync.WaitGroup

	mu      sync.Mutex
	mounted map[string]*volume // by the layer's directory
}

// Source says how a container mounts a layer.
type Source struct {
	Dir    string
	Device string // has the ext4; empty: Dir itself is used
	Kept   bool   // the files outlive the container, so fsync must work
}

// Layer is a layer in use. Its methods are for one goroutine.
type Layer struct {
	Source
	store    *Store
	volume   *volume // nil without a Device
	starting bool    // Started has not been called
}

// Open returns a store, and retains the images of its kept layers.
func Open(o Options) *Store {
	if o.Images == nil {
		o.Images = noImages{}
	}
	s := &Store{opt: o, mounted: map[string]*volume{}}
	for name := range s.List() {
		o.Images.Retain(s.Image(name))
	}
	return s
}

// Wait returns when the work that Rebalance has started is done.
func (s *Store) Wait() { s.flushing.Wait() }

func hasVolume(sizeMB int64) bool { return sizeMB > 0 && !userns.Rootless() }

// Scratch makes a layer in an existing directory, which the caller removes after Release.
func (s *Store) Scratch(dir string, sizeMB int64) (*Layer, error) {
	if hasVolume(sizeMB) {
		if err := s.format(filepath.Join(dir, volumeFile), geometry{sizeMB: sizeMB}); err != nil {
			return nil, err
		}
	}
	return s.Acquire(dir)
}

// Acquire opens the layer in a directory. A container may be using the layer already.
func (s *Store) Acquire(dir string) (*Layer, error) {
	l := &Layer{Source: Source{Dir: dir, Kept: filepath.Dir(dir) == s.opt.Dir}, store: s}
	if _, err := os.Stat(filepath.Join(dir, volumeFile)); os.IsNotExist(err) {
		_, err := os.Stat(dir)
		return l, err
	}
	s.mu.Lock()
	v := cmp.Or(s.mounted[dir], &volume{dir: dir})
	s.mounted[dir] = v
	v.users++
	v.starting++
	s.mu.Unlock()
	l.volume, l.starting = v, true
	v.once.Do(func() { v.err = v.mount(l.Kept) })
	if v.err != nil {
		l.Release()
		return nil, v.err
	}
	l.Device = v.device
	s.Rebalance()
	return l, nil
}

// Started takes back the few blocks that even a full layer gets for the start of its container.
func (l *Layer) Started() {
	if l.starting {
		l.store.mu.Lock()
		defer l.store.mu.Unlock()
		l.volume.starting--
		l.starting = false
	}
}

// Bounded reports whether the kernel keeps the layer within its size and within the node's free space.
func (l *Layer) Bounded() bool { return l.volume != nil && l.volume.withheld != nil }

// Release undoes Acquire. l may be nil.
func (l *Layer) Release() {
	if l != nil && l.volume != nil {
		l.Started()
		l.store.release(l.volume)
	}
}

func (s *Store) release(v *volume) {
	s.mu.Lock()
	v.users--
	last := v.users == 0
	if last {
		delete(s.mounted, v.dir)
	}
	s.mu.Unlock()
	if last {
		v.close()
	}
}

// root returns the path of the layer's file system for this process.
func (l *Layer) root() string {
	if l.volume == nil {
		return l.Dir
	}
	return pathOf(l.volume.root)
}
