package images

// Noticing that a tag has moved, or that an archive was rebuilt.

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// checkInterval lets workers that start together share one request for a tag's digest.
	checkInterval = 5 * time.Second
	checkTimeout  = 3 * time.Second
	// offlineInterval is how long a cached tag is used without asking, after its registry did not respond.
	offlineInterval = time.Minute
)

// tagCheck is the latest request for a tag's digest.
type tagCheck struct {
	done       chan struct{}
	validUntil time.Time
}

// refresh takes a reference away from its cached image if it now means another image. If the registry or the archive
// is unavailable, the cached image stays in use.
func (c *Cache) refresh(reference string, report func(string)) {
	if strings.Contains(reference, "@") {
		return
	}
	if strings.HasPrefix(reference, ArchivePrefix) {
		if stamp := archiveStamp(reference); stamp != "" {
			c.untag(reference, func(image *Image) bool { return image.Stamps[reference] != stamp })
		}
		return
	}
	check, isNew := c.beginCheck(reference)
	if !isNew {
		if check != nil {
			<-check.done
		}
		return
	}
	defer close(check.done)
	ctx, cancel := context.WithTimeout(c.ctx, checkTimeout)
	defer cancel()
	if err := c.refreshTag(ctx, reference); err != nil {
		report(fmt.Sprintf("the cached image is used without a check of its tag: %v", err))
		c.mu.Lock()
		defer c.mu.Unlock()
		check.validUntil = time.Now().Add(offlineInterval)
	}
}

// beginCheck returns the valid check of a cached tag, which the caller must carry out if it is new.
func (c *Cache) beginCheck(reference string) (_ *tagCheck, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	image := c.lookUp(reference)
	if image == nil {
		return nil, false
	}
	if check := image.checks[reference]; check != nil && time.Now().Before(check.validUntil) {
		return check, false
	}
	image.checks[reference] = &tagCheck{make(chan struct{}), time.Now().Add(checkInterval)}
	return image.checks[reference], true
}

func (c *Cache) refreshTag(ctx context.Context, reference string) error {
	pinned, err := Pin(ctx, reference)
	if err == nil && pinned != reference {
		c.untag(reference, func(image *Image) bool { return !strings.HasSuffix(pinned, "@"+image.Digest) })
	}
	return err
}

// untag removes a reference from its image if that is outdated. The image stays available by its digest.
func (c *Cache) untag(reference string, outdated func(*Image) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, image := range c.images {
		if slices.Contains(image.References, reference) && outdated(image) {
			image.References = slices.DeleteFunc(image.References, func(r string) bool { return r == reference })
			delete(image.Stamps, reference)
			delete(image.checks, reference)
			_ = image.save() // on failure, the next daemon checks the reference again
		}
	}
}

// archiveStamp changes whenever an archive's file does. It is empty for other references and for a missing file.
func archiveStamp(reference string) string {
	var info unix.Stat_t
	if path, ok := strings.CutPrefix(reference, ArchivePrefix); !ok || unix.Stat(path, &info) != nil {
		return ""
	}
	return fmt.Sprint(info.Ino, info.Size, info.Ctim.Nano())
}
