package images

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/unix"

	"yr/pkg/space"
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

// Image is an unpacked image. The cache's lock guards References, users and lastUsed.
type Image struct {
	Digest     string    `json:"digest"`
	Config     v1.Config `json:"config"`
	Size       int64     `json:"size"`
	References []string  `json:"references"`

	dir      string
	users    int
	lastUsed time.Time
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

// Open loads the cache, and removes what interrupted pulls have left.
func Open(opt Options) *Cache {
	c := &Cache{opt: opt, images: map[string]*Image{}, pulls: map[string]*pull{}}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	entries, _ := os.ReadDir(opt.Dir)
	for _, e := range entries {
		image := &Image{dir: filepath.Join(opt.Dir, e.Name())}
		text, _ := os.ReadFile(filepath.Join(image.dir, metadataFile))
		info, err := e.Info()
		if err != nil || json.Unmarshal(text, image) != nil {
			_ = os.RemoveAll(image.dir)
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

// Get returns an image, which it pulls unless the cache has that reference. The image stays until Release.
func (c *Cache) Get(ctx context.Context, reference string, report func(progress string)) (*Image, error) {
	for {
		image, p, progress := c.find(reference)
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
func (c *Cache) find(reference string) (_ *Image, _ *pull, progress string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, image := range c.images {
		if strings.HasSuffix(reference, "@"+image.Digest) || slices.Contains(image.References, reference) {
			image.users++
			return image, nil, ""
		}
	}
	p := c.pulls[reference]
	if p == nil {
		p = &pull{done: make(chan struct{})}
		c.pulls[reference] = p
		c.pulling.Go(func() {
			p.err = c.pull(reference, p)
			c.evict()
			c.mu.Lock()
			defer c.mu.Unlock()
			delete(c.pulls, reference)
			close(p.done)
		})
	}
	return nil, p, p.progress
}

// Retain keeps the image of a container that an earlier daemon has started.
func (c *Cache) Retain(digest string) { c.addUsers(digest, 1) }

// Release undoes a Get or a Retain.
func (c *Cache) Release(digest string) { c.addUsers(digest, -1) }

func (c *Cache) addUsers(digest string, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if image := c.images[digest]; image != nil {
		image.users += n
		image.lastUsed = time.Now()
	}
}

func (c *Cache) pull(reference string, p *pull) error {
	if err := os.MkdirAll(c.opt.Dir, 0o700); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(c.opt.Dir, "image-")
	if err != nil {
		return err
	}
	fresh, scratch := &Image{dir: dir}, filepath.Join(dir, "archive")
	defer func() { _ = os.RemoveAll(scratch) }()
	ctx, cancel := context.WithCancelCause(c.ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(stallTimeout, func() { cancel(context.DeadlineExceeded) })
	defer stalled.Stop()

	source, digest, err := open(ctx, reference, scratch)
	fresh.Digest = digest.String()
	c.mu.Lock()
	known := c.images[fresh.Digest]
	if known != nil {
		known.users++
		defer c.Release(known.Digest)
	}
	c.mu.Unlock()
	if err == nil && known == nil {
		err = c.fill(fresh, source, func(layer, layers int, bytes int64) {
			stalled.Reset(stallTimeout)
			c.mu.Lock()
			defer c.mu.Unlock()
			p.progress = fmt.Sprintf(": layer %d of %d, %d MB", layer, layers, bytes>>20)
		})
	}
	if err != nil {
		scratch = dir
		return cmp.Or(context.Cause(ctx), err)
	}
	stored, err := c.add(fresh, reference)
	if stored != fresh {
		scratch = dir
	}
	return err
}

// fill unpacks an image, and returns when its files are on the disk.
func (c *Cache) fill(image *Image, source v1.Image, progress func(layer, layers int, bytes int64)) error {
	config, err := source.ConfigFile()
	if err != nil {
		return err
	}
	if config.OS != platform.OS || config.Architecture != platform.Architecture {
		return fmt.Errorf("it is built for %s/%s, and this node is %s; build it for that platform", config.OS, config.Architecture, platform)
	}
	u := unpacker{opt: &c.opt, root: image.Root(), progress: progress}
	if err := u.unpack(source); err != nil {
		return err
	}
	image.Config, image.Size = config.Config, u.size
	dir, err := os.Open(image.dir)
	if err != nil {
		return err
	}
	return errors.Join(unix.Syncfs(int(dir.Fd())), dir.Close())
}

// add records a reference of the image with the digest of fresh, and returns that image. An image exists on disk when
// it has its metadata file.
func (c *Cache) add(fresh *Image, reference string) (*Image, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	image := cmp.Or(c.images[fresh.Digest], fresh)
	image.References, image.lastUsed = append(image.References, reference), time.Now()
	path := filepath.Join(image.dir, metadataFile)
	text, err := json.Marshal(image)
	if err := cmp.Or(err, os.WriteFile(path+".new", text, 0o600)); err != nil {
		return nil, err
	}
	c.images[image.Digest] = image
	return image, os.Rename(path+".new", path)
}

// evict removes the least recently used images until the rest fits. Images that are in use or were just pulled stay.
func (c *Cache) evict() {
	c.mu.Lock()
	excess := -c.opt.MaxBytes
	for _, image := range c.images {
		excess += image.Size
	}
	var dirs []string
	for _, image := range slices.SortedFunc(maps.Values(c.images), func(a, b *Image) int { return a.lastUsed.Compare(b.lastUsed) }) {
		if excess > 0 && image.users == 0 && !slices.ContainsFunc(image.References, func(r string) bool { return c.pulls[r] != nil }) {
			excess -= image.Size
			delete(c.images, image.Digest)
			_ = os.Remove(filepath.Join(image.dir, metadataFile))
			dirs = append(dirs, image.dir)
		}
	}
	c.mu.Unlock()
	for _, dir := range dirs {
		_ = os.RemoveAll(dir)
	}
}
