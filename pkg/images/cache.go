package images

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/unix"

	"yr/pkg/space"
	"yr/pkg/userns"
)

const (
	stallTimeout     = time.Minute // without a byte from the registry
	progressInterval = time.Second
	metadataFile     = "image.json"
)

// Options configure a Cache.
type Options struct {
	Dir           string
	MaxBytes      int64 // above this total, unused images are evicted
	MaxImageBytes int64
	Space         *space.Disk // the disk of Dir; may be nil
	FirstID       int         // the node's ID for an image's user and group 0; 0: all files belong to this process
}

// Image is an unpacked image. The cache's lock guards References, Stamps, users, lastUsed and checks.
type Image struct {
	Digest     string    `json:"digest"`
	Config     v1.Config `json:"config"`
	Size       int64     `json:"size"`
	References []string  `json:"references"`

	Layers map[string]int64  `json:"layers,omitempty"` // the sizes of its downloaded layers, by their files' names
	Stamps map[string]string `json:"stamps,omitempty"` // the archiveStamp of each reference when it was read

	DiffIDs []v1.Hash `json:"diff_ids,omitempty"` // of its layers, as its configuration claims
	Base    string    `json:"base,omitempty"`     // the directory of the image with which it shares files
	Shared  int64     `json:"shared,omitempty"`   // the part of Size that those files have

	dir      string
	users    int
	lastUsed time.Time
	checks   map[string]*tagCheck // by reference
}

func newImage(dir string) *Image {
	return &Image{dir: dir, Layers: map[string]int64{}, Stamps: map[string]string{}, checks: map[string]*tagCheck{}}
}

// Root is the directory with the image's files.
func (i *Image) Root() string { return filepath.Join(i.dir, "rootfs") }

// Cache holds a node's images. It is safe for concurrent use.
type Cache struct {
	opt     Options
	ctx     context.Context
	cancel  context.CancelFunc
	pulling sync.WaitGroup

	mu     sync.Mutex
	images map[string]*Image // by digest
	pulls  map[string]*pull  // by reference
}

// pull is shared by all who wait for an image. It continues without them, so that a retry finds the image.
type pull struct {
	done     chan struct{}
	err      error  // set before done is closed
	progress string // guarded by the cache's lock
}

// Open loads the cache, and removes what interrupted pulls have unpacked.
func Open(opt Options) *Cache {
	c := &Cache{opt: opt, images: map[string]*Image{}, pulls: map[string]*pull{}}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	entries, _ := os.ReadDir(opt.Dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), layerPrefix) {
			continue
		}
		image := newImage(filepath.Join(opt.Dir, e.Name()))
		text, _ := os.ReadFile(filepath.Join(image.dir, metadataFile))
		info, err := e.Info()
		if err != nil || json.Unmarshal(text, image) != nil {
			_ = userns.RemoveAll(image.dir)
			continue
		}
		image.lastUsed, c.images[image.Digest] = info.ModTime(), image
	}
	return c
}

// Close cancels the pulls.
func (c *Cache) Close() {
	c.cancel()
	c.pulling.Wait()
}

// Get returns an image, which it pulls unless the cache has its current version. The image stays until Release.
func (c *Cache) Get(ctx context.Context, reference string, report func(progress string)) (*Image, error) {
	c.refresh(reference, report)
	return c.get(ctx, reference, report, func(p *pull) error { return c.pull(reference, p) })
}

// get retains an image. If the cache lacks it, one call of fetch adds it for all who wait.
func (c *Cache) get(ctx context.Context, reference string, report func(string), fetch func(*pull) error) (*Image, error) {
	for {
		image, p, progress := c.find(reference, fetch)
		if image != nil {
			return image, nil
		}
		report("pulling " + reference + progress)
		select {
		case <-p.done:
			if p.err != nil {
				return nil, explain(reference, p.err)
			}
		case <-ctx.Done():
			return nil, explain(reference, ctx.Err())
		case <-time.After(progressInterval):
		}
	}
}

// find retains and returns a cached image, or else returns its pull.
func (c *Cache) find(reference string, fetch func(*pull) error) (_ *Image, _ *pull, progress string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if image := c.lookUp(reference); image != nil {
		image.users++
		return image, nil, ""
	}
	p := c.pulls[reference]
	if p == nil {
		p = &pull{done: make(chan struct{})}
		c.pulls[reference] = p
		c.pulling.Go(func() {
			p.err = fetch(p)
			c.evict()
			c.mu.Lock()
			defer c.mu.Unlock()
			delete(c.pulls, reference)
			close(p.done)
		})
	}
	return nil, p, p.progress
}

// lookUp returns the cached image of a reference, or nil. The caller holds the lock.
func (c *Cache) lookUp(reference string) *Image {
	for _, image := range c.images {
		if strings.HasSuffix(reference, "@"+image.Digest) || slices.Contains(image.References, reference) {
			return image
		}
	}
	return nil
}

// Retain keeps the image of a container that an earlier daemon has started.
func (c *Cache) Retain(digest string) { c.addUsers(digest, 1) }

// Release undoes a Get or a Retain.
func (c *Cache) Release(digest string) { c.addUsers(digest, -1) }

func (c *Cache) addUsers(digest string, n int) *Image {
	c.mu.Lock()
	defer c.mu.Unlock()
	if image := c.images[digest]; image != nil {
		image.users += n
		image.lastUsed = time.Now()
	}
	return c.images[digest]
}

// newDirectory returns an empty image, which is not in the cache yet.
func (c *Cache) newDirectory() (*Image, error) {
	if err := os.MkdirAll(c.opt.Dir, 0o700); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(c.opt.Dir, "image-")
	return newImage(dir), err
}

func (c *Cache) pull(reference string, p *pull) error {
	fresh, err := c.newDirectory()
	if err != nil {
		return err
	}
	scratch := filepath.Join(fresh.dir, "archive")
	defer func() { _ = userns.RemoveAll(scratch) }()
	ctx, cancel := context.WithCancelCause(c.ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(stallTimeout, func() { cancel(context.DeadlineExceeded) })
	defer stalled.Stop()

	progress := func(layer, layers int, bytes int64) {
		stalled.Reset(stallTimeout)
		c.mu.Lock()
		defer c.mu.Unlock()
		p.progress = fmt.Sprintf(": layer %d of %d, %d MB", layer, layers, bytes>>20)
	}
	stamp := archiveStamp(reference) // before the read, so that a change during the read is noticed later
	var known *Image
	err = open(ctx, reference, scratch, func(source v1.Image, digest v1.Hash, from *endpoint) error {
		fresh.Digest = digest.String()
		known = c.addUsers(fresh.Digest, 1)
		if known != nil {
			return nil
		}
		if from != nil {
			source = &download{Image: source, ctx: ctx, opt: &c.opt, from: from, files: fresh.Layers, progress: progress}
		}
		_ = userns.RemoveAll(fresh.Root()) // a mirror may have failed halfway
		config, err := source.ConfigFile()
		if err != nil {
			return err
		}
		return c.fill(fresh, config, func(u *unpacker) error { return u.unpack(source, progress) })
	})
	if known != nil {
		defer c.Release(known.Digest)
	}
	if err != nil {
		scratch = fresh.dir
		if !errors.Is(err, errInterrupted) {
			c.mu.Lock()
			unused := c.unusedLayers(fresh.Layers)
			c.mu.Unlock()
			removeAll(unused)
		}
		return cmp.Or(context.Cause(ctx), err)
	}
	stored, err := c.add(fresh, reference, stamp)
	if stored != fresh {
		scratch = fresh.dir
	}
	return err
}

// fill unpacks an image, and returns when its files are on the disk.
func (c *Cache) fill(image *Image, config *v1.ConfigFile, unpack func(*unpacker) error) error {
	if config.OS != platform.OS || config.Architecture != platform.Architecture {
		return fmt.Errorf("it is built for %s/%s, and this node is %s; build it for that platform", config.OS, config.Architecture, platform)
	}
	u := unpacker{opt: &c.opt, root: image.Root()}
	if err := errors.Join(os.Mkdir(u.root, 0o700), os.Chmod(u.root, 0o755)); err != nil { //nolint:gosec // a container's root
		return err
	}
	if err := unpack(&u); err != nil {
		return err
	}
	image.Config, image.Size, image.DiffIDs = config.Config, u.size, config.RootFS.DiffIDs
	if err := c.share(c.ctx, image); err != nil {
		return err
	}
	dir, err := os.Open(image.dir)
	if err != nil {
		return err
	}
	return errors.Join(unix.Syncfs(int(dir.Fd())), dir.Close())
}

// add records a reference of the image with the digest of fresh, and returns that image. An image exists on disk when
// it has its metadata file.
func (c *Cache) add(fresh *Image, reference, stamp string) (*Image, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	image := cmp.Or(c.images[fresh.Digest], fresh)
	image.References, image.lastUsed = append(image.References, reference), time.Now()
	if stamp != "" {
		image.Stamps[reference] = stamp
	}
	if err := image.save(); err != nil {
		return nil, err
	}
	c.images[image.Digest] = image
	return image, nil
}

func (i *Image) save() error {
	text, err := json.Marshal(i)
	if err != nil {
		return err
	}
	path := filepath.Join(i.dir, metadataFile)
	if err := os.WriteFile(path+".new", text, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}
