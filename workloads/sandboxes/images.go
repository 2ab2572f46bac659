package sandboxes

// The images of stored copies and snapshots, and the collection of what nothing needs. A tenant's sandboxes share one
// set of chunks for each image. Only nodes can write these sets, so a node's cache can trust them.

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"math"
	"net/url"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/workloads/sandboxes/chunks"
)

const collectInterval = 10 * time.Minute

var errNeeded = errors.New("the chunks are needed")

// Images is the local node's cache of images. The methods are those of pkg/images.Cache.
type Images interface {
	Size(digest string) (bytes int64, cached bool)
	Export(ctx context.Context, digest string, consume func(io.Reader) error) error
	Import(ctx context.Context, digest string, produce func(io.Writer) error) error
	Release(digest string)
}

// keepImage stores an image unless the records have it. If the image is too large, it returns a warning.
func (s Service) keepImage(ctx context.Context, digest string) (warning string, _ error) {
	const prefix = "its image is not stored, because "
	const noRoom = prefix + "the masters' disk or the tenant's quota has no room for it"
	set := s.set(digest)
	writer, err := set.Begin(ctx)
	if err != nil {
		return "", err
	}
	if label, err := set.Label(ctx); err != nil || label != nil {
		return "", err
	}
	refusedAt, wasRefused := s.all.refusedImages.Load(set.Name)
	switch size, cached := s.all.opt.Images.Size(digest); {
	case !cached:
		return prefix + "its node no longer has it", nil
	case size > s.all.opt.MaxImageBytes:
		return prefix + "it exceeds values.containers.max_stored_image_mb", nil
	case wasRefused && time.Since(refusedAt.(time.Time)) < refusalPause:
		return noRoom, nil
	}
	if err := s.storeImage(ctx, writer, digest); !isRefusal(err) {
		return "", err
	}
	s.all.refusedImages.Store(set.Name, time.Now())
	_ = set.Trim(ctx, func() (*chunks.Stream, error) { // on failure, the chunks go with the image's last sandbox
		if label, err := set.Label(ctx); err != nil || label != nil {
			return nil, errNeeded
		}
		return nil, nil
	})
	return noRoom, nil
}

func (s Service) storeImage(ctx context.Context, writer *chunks.Writer, digest string) error {
	var stream *chunks.Stream
	err := s.all.opt.Images.Export(ctx, digest, func(image io.Reader) (err error) {
		stream, err = writer.Store(ctx, image, math.MaxInt64)
		return err
	})
	if err != nil {
		return err
	}
	label, err := json.Marshal(stream)
	if err != nil {
		return err
	}
	return writer.SetLabel(ctx, label)
}

// restoreImage puts a stored image into the node's cache. If there is one, the caller releases it.
func (s Service) restoreImage(ctx context.Context, digest string) (found bool, _ error) {
	label, err := s.set(digest).Label(ctx)
	if err != nil || label == nil {
		return false, err
	}
	var stream chunks.Stream
	if err := json.Unmarshal(label, &stream); err != nil {
		return false, err
	}
	err = s.all.opt.Images.Import(ctx, digest, func(w io.Writer) error {
		return s.set(digest).Read(s.all.ctx, &stream, w) // like a pull, it continues for the next attempt
	})
	return err == nil, err
}

func (s *Spec) digest() string {
	_, digest, _ := strings.Cut(s.Image, "@")
	return digest
}

func (s *Sandboxes) collectRegularly() {
	for retry.Sleep(s.ctx, collectInterval) {
		ctx, cancel := context.WithTimeout(s.ctx, collectInterval)
		if err := s.collect(ctx); err != nil && s.ctx.Err() == nil {
			s.opt.Log.Warn().Err(err).Msg("unused records of sandboxes were not deleted yet")
		}
		cancel()
	}
}

// collect deletes the copies of sandboxes that no longer exist, and the images that no sandbox or snapshot has.
func (s *Sandboxes) collect(ctx context.Context) error {
	sets, failure := chunks.Sets(ctx, s.opt.Records)
	for _, set := range sets {
		tenant, name := splitOwner(set.Name)
		err := set.Trim(ctx, func() (*chunks.Stream, error) { return nil, s.For(tenant, nil).checkUnused(ctx, name) })
		if err != nil && !errors.Is(err, errNeeded) && !errors.Is(err, chunks.ErrConflict) {
			failure = err
		}
	}
	return failure
}

// checkUnused fails with errNeeded if something refers to the set of a sandbox or an image.
func (s Service) checkUnused(ctx context.Context, name string) error {
	if IsID(name) {
		if r, err := s.read(ctx, name); r == nil {
			return err
		}
		return errNeeded
	}
	snapshots := "programs/" + url.PathEscape(string(s.tenant)) + "/" + snapshotPrefix // as agent/records names them
	for _, prefix := range []string{recordPrefix + ownerName(s.tenant, ""), snapshots} {
		for stored, err := range durable.All(ctx, s.all.opt.Records, prefix) {
			if err != nil {
				return err
			}
			var r record // a snapshot has the same Spec
			if json.Unmarshal(stored.Value, &r) != nil || r.Digest == name || r.Spec.digest() == name {
				return errNeeded
			}
		}
	}
	return nil
}
