package secondlevel

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7"

	"yr/pkg/config"
	"yr/pkg/s3client"
	"yr/pkg/yr"
)

// bucket is the storage in an S3-compatible store, and with an area a shelf there: an object for each
// version, named <area>/<slot>/<name>/<version>.
type bucket struct {
	core      minio.Core
	transport *http.Transport
	name      string
	area      string       // with its slash
	needsMD5  *atomic.Bool // the store has refused an upload without a checksum, as it does under Object Lock
}

// newBucket makes no request.
func newBucket(o config.Bucket) (*bucket, error) {
	op := "open the second level at " + o.Endpoint
	if o.Name == "" {
		return nil, yr.E(op, yr.ParamInvalid, "no bucket is named; set ds_worker.args.obs_bucket")
	}
	transport, err := minio.DefaultTransport(o.HTTPS)
	if err != nil {
		return nil, yr.Wrap(op, yr.ParamInvalid, err)
	}
	client, err := s3client.New(o, transport)
	if err != nil {
		return nil, yr.E(op, yr.ParamInvalid, "%v; ds_worker.args.obs_endpoint is HOST or HOST:PORT", err)
	}
	return &bucket{core: minio.Core{Client: client}, transport: transport, name: o.Name, needsMD5: new(atomic.Bool)}, nil
}

func (b *bucket) String() string {
	return fmt.Sprintf("bucket %s at %s", b.name, b.core.EndpointURL().Host)
}

func (b *bucket) shelf(area string) shelf {
	within := *b
	within.area = area + "/"
	return &within
}

func (b *bucket) readOwner(ctx context.Context, area string) ([]byte, error) {
	body, _, _, err := b.core.GetObject(ctx, b.name, area+"/"+ownerFile, minio.GetObjectOptions{})
	if err != nil {
		return nil, b.failed(err)
	}
	defer body.Close()
	return io.ReadAll(io.LimitReader(body, ahead))
}

func (b *bucket) writeOwner(ctx context.Context, area string, text []byte, first bool) error {
	var opt minio.PutObjectOptions
	if first {
		opt.SetMatchETagExcept("*")
	}
	err := b.put(ctx, area+"/"+ownerFile, io.NewSectionReader(bytes.NewReader(text), 0, int64(len(text))), opt)
	if first {
		switch minio.ToErrorResponse(err).StatusCode {
		case http.StatusPreconditionFailed, http.StatusConflict:
			return fs.ErrExist
		case http.StatusNotImplemented, http.StatusBadRequest: // not every store has conditional writes
			return b.writeOwner(ctx, area, text, false)
		}
	}
	return b.failed(err)
}

// draft makes none: an object cannot be renamed.
func (b *bucket) draft(context.Context, yr.Slot, string, *io.SectionReader) (*draft, error) {
	return nil, nil //nolint:nilnil // as shelf says
}

func (b *bucket) prefix(slot yr.Slot, name string) string {
	return b.area + slotName(slot) + "/" + name + "/"
}

func (b *bucket) write(ctx context.Context, slot yr.Slot, name string, version uint64, from *io.SectionReader) error {
	opt := minio.PutObjectOptions{ContentType: "application/octet-stream"}
	return b.failed(b.put(ctx, b.prefix(slot, name)+versionName(version), from, opt))
}

// put sends a checksum only to a store that needs one, because with it the parts of a large value go one at a time.
func (b *bucket) put(ctx context.Context, path string, from *io.SectionReader, opt minio.PutObjectOptions) error {
	upload := func(withMD5 bool) error {
		opt.SendContentMd5 = withMD5
		_, err := b.core.Client.PutObject(ctx, b.name, path, io.NewSectionReader(from, 0, from.Size()), from.Size(), opt)
		return err
	}
	if b.needsMD5.Load() {
		return upload(true)
	}
	err := upload(false)
	if refusal := minio.ToErrorResponse(err); refusal.StatusCode != http.StatusBadRequest || refusal.Code == "RequestTimeout" {
		return err
	}
	if err = upload(true); err == nil {
		b.needsMD5.Store(true)
	}
	return err
}

func (b *bucket) open(ctx context.Context, slot yr.Slot, name string, version uint64, most int64) (kept, error) {
	o := &object{b: b, ctx: ctx, path: b.prefix(slot, name) + versionName(version)}
	body, err := o.get(0, most)
	if err != nil {
		return nil, err
	}
	o.ReadCloser = body
	return o, nil
}

// object is an object's body, and can be asked for any part of it.
type object struct {
	io.ReadCloser
	b    *bucket
	ctx  context.Context //nolint:containedctx // of the call that opened it and closes it
	path string
}

// get asks for length bytes, or for all that there is.
func (o *object) get(at, length int64) (io.ReadCloser, error) {
	var opt minio.GetObjectOptions
	if at > 0 || length != whole {
		end := at + length - 1
		if length == whole {
			end = 0
		}
		if err := opt.SetRange(at, end); err != nil {
			return nil, err
		}
	}
	body, _, _, err := o.b.core.GetObject(o.ctx, o.b.name, o.path, opt)
	return body, o.b.failed(err)
}

// ReadAt makes a request.
func (o *object) ReadAt(p []byte, at int64) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	body, err := o.get(at, int64(len(p)))
	if err != nil {
		return 0, err
	}
	defer body.Close()
	n, err := io.ReadFull(body, p)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = io.EOF
	}
	return n, err
}

func (b *bucket) list(ctx context.Context, slot yr.Slot, name string) (found []uint64, err error) {
	err = b.each(ctx, b.prefix(slot, name), "", func(_, _ string, version uint64) bool {
		found = append(found, version)
		return true
	})
	return found, err
}

func (b *bucket) all(ctx context.Context, first, last yr.Slot, f func(slot yr.Slot, name string, versions []uint64)) error {
	var at yr.Slot
	var of string
	var found []uint64
	prefix := b.area
	if first == last {
		prefix += slotName(first) + "/"
	}
	err := b.each(ctx, prefix, b.area+slotName(first), func(slot, name string, version uint64) bool {
		now, ok := parseSlot(slot)
		if (name != of || now != at) && len(found) > 0 {
			f(at, of, slices.Clone(found))
			found = found[:0]
		}
		if ok && now >= first && now <= last {
			at, of, found = now, name, append(found, version)
		}
		return now <= last
	})
	if err == nil && len(found) > 0 {
		f(at, of, found)
	}
	return err
}

// each calls f for all versions under a prefix and after a path, in the order of slots, names and
// versions, until it returns false.
func (b *bucket) each(ctx context.Context, prefix, after string, f func(slot, name string, version uint64) bool) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	for o := range b.core.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: prefix, StartAfter: after, Recursive: true}) {
		if o.Err != nil {
			return b.failed(o.Err)
		}
		parts := strings.Split(strings.TrimPrefix(o.Key, b.area), "/")
		if version, ok := parseVersion(parts[len(parts)-1]); ok && len(parts) == 3 && !f(parts[0], parts[1], version) {
			return nil
		}
	}
	return ctx.Err()
}

func (b *bucket) remove(ctx context.Context, slot yr.Slot, name string, versions []uint64, _ bool) error {
	for _, version := range versions {
		if err := b.core.RemoveObject(ctx, b.name, b.prefix(slot, name)+versionName(version), minio.RemoveObjectOptions{}); err != nil {
			return b.failed(err)
		}
	}
	return nil
}

// failed says what an answer means.
func (b *bucket) failed(err error) error {
	if err == nil {
		return nil
	}
	answer := minio.ToErrorResponse(err)
	op := b.String()
	var network net.Error
	switch {
	case answer.Code == minio.NoSuchKey:
		return fs.ErrNotExist
	case answer.Code == minio.NoSuchBucket:
		return yr.E(op, yr.ParamInvalid, "there is no such bucket; make it, or name another one in ds_worker.args.obs_bucket")
	case answer.StatusCode == http.StatusForbidden, answer.StatusCode == http.StatusUnauthorized:
		return &yr.Error{Op: op, Code: yr.Unauthorized, Msg: "the request was refused; check the credentials " +
			"(ds_worker.args.obs_access_key and obs_secret_key, the AWS variables, or obs_use_role), obs_region and obs_addressing", Err: err}
	case answer.StatusCode == http.StatusInsufficientStorage, strings.Contains(answer.Code, "Quota"), strings.Contains(answer.Code, "StorageFull"):
		return yr.Wrap(op, yr.DiskFull, err)
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return err
	case errors.As(err, &network):
		return yr.Wrap(op, yr.Communication, err)
	}
	return yr.Wrap(op, yr.DiskFailed, err)
}
