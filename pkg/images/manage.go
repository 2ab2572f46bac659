package images

// Listing and removing images, on request and by eviction.

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"yr/pkg/userns"
	"yr/pkg/yr"
)

// abandonedAfter is how long the layers of an interrupted pull wait for the next attempt.
const abandonedAfter = time.Hour

// List returns the cached images, without their node.
func (c *Cache) List() (list []yr.ImageView) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, image := range c.images {
		list = append(list, image.view())
	}
	return list
}

func (i *Image) view() yr.ImageView {
	return yr.ImageView{
		Digest: i.Digest, References: slices.Clone(i.References), Size: i.Size, Users: i.users, LastUsed: i.lastUsed,
	}
}

// Pull caches the image that a reference means now. Unlike Get, it fails if a tag cannot be checked.
func (c *Cache) Pull(ctx context.Context, reference string) (yr.ImageView, error) {
	if err := c.refreshTag(ctx, reference); err != nil {
		return yr.ImageView{}, err
	}
	image, err := c.Get(ctx, reference, func(string) {})
	if err != nil {
		return yr.ImageView{}, err
	}
	c.Release(image.Digest)
	c.mu.Lock()
	defer c.mu.Unlock()
	return image.view(), nil
}

// Remove deletes the images with a name or a digest. If one of them is in use, it deletes none.
func (c *Cache) Remove(name string) (removed []yr.ImageView, _ error) {
	var paths []string
	defer func() { removeAll(paths) }()
	c.mu.Lock()
	defer c.mu.Unlock()
	named := slices.DeleteFunc(slices.Collect(maps.Values(c.images)), func(i *Image) bool { return !i.hasName(name) })
	if slices.ContainsFunc(named, c.inUse) {
		return nil, yr.E("remove image "+name, yr.ParamInvalid, "it is in use; end its workers and delete its sandboxes")
	}
	for _, image := range named {
		removed, paths = append(removed, image.view()), append(paths, c.forget(image)...)
	}
	return removed, nil
}

// hasName accepts a reference, also without the digest that pinned it, and a digest as short as lists show it.
func (i *Image) hasName(name string) bool {
	if len(name) >= yr.ShortDigestLen && strings.HasPrefix(i.Digest, name) || strings.HasSuffix(name, "@"+i.Digest) {
		return true
	}
	return slices.Contains(i.References, name) || slices.Contains(i.References, name+"@"+i.Digest)
}

// inUse is also true for an image that was just pulled. The caller holds the lock, as for the next three methods.
func (c *Cache) inUse(image *Image) bool {
	return image.users > 0 || slices.ContainsFunc(image.References, func(r string) bool { return c.pulls[r] != nil })
}

// forget takes an image out of the cache, and returns the paths to remove.
func (c *Cache) forget(image *Image) []string {
	delete(c.images, image.Digest)
	_ = os.Remove(filepath.Join(image.dir, metadataFile))
	return append(c.unusedLayers(image.Layers), image.dir)
}

// unusedLayers returns the paths of those layers that no cached image has.
func (c *Cache) unusedLayers(layers map[string]int64) (paths []string) {
	_, used := c.usage()
	for name := range layers {
		if _, ok := used[name]; !ok {
			paths = append(paths, filepath.Join(c.opt.Dir, name))
		}
	}
	return paths
}

// usage returns the bytes of all images and layers, and the layers.
func (c *Cache) usage() (total int64, layers map[string]int64) {
	layers = map[string]int64{}
	inherited := map[string]int64{} // the shared bytes of each base, which stay after its removal
	for _, image := range c.images {
		total += image.Size - image.Shared
		inherited[image.Base] = max(inherited[image.Base], image.Shared)
		maps.Copy(layers, image.Layers)
	}
	for _, image := range c.images {
		delete(inherited, filepath.Base(image.dir))
	}
	for _, size := range inherited {
		total += size
	}
	for _, size := range layers {
		total += size
	}
	return total, layers
}

// evict removes abandoned layers, and the least recently used images until the rest fits. Images in use stay.
func (c *Cache) evict() {
	old := map[string]int64{}
	entries, _ := os.ReadDir(c.opt.Dir)
	for _, e := range entries {
		info, err := e.Info()
		if err == nil && strings.HasPrefix(e.Name(), layerPrefix) && time.Since(info.ModTime()) > abandonedAfter {
			old[e.Name()] = info.Size()
		}
	}
	c.mu.Lock()
	paths := c.unusedLayers(old)
	byLastUse := func(a, b *Image) int { return a.lastUsed.Compare(b.lastUsed) }
	for _, image := range slices.SortedFunc(maps.Values(c.images), byLastUse) {
		if total, _ := c.usage(); total <= c.opt.MaxBytes {
			break
		}
		if !c.inUse(image) {
			paths = append(paths, c.forget(image)...)
		}
	}
	c.mu.Unlock()
	removeAll(paths)
}

func removeAll(paths []string) {
	for _, path := range paths {
		_ = userns.RemoveAll(path)
	}
}
