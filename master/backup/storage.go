package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"

	"yr/pkg/backupset"
	"yr/pkg/config"
	"yr/pkg/s3client"
	"yr/pkg/yr"
)

const (
	bucketFolder = "backups/"
	// partBytes is the memory that an upload takes. S3 allows 10000 parts, so a backup may have 156 GiB.
	partBytes = 16 << 20
)

// Bucket is a backupset.Storage in an S3-compatible store.
type Bucket struct {
	core      minio.Core
	transport *http.Transport
	name      string
}

// NewStorage returns the storage of scheduled backups, or nil if the settings name none. It makes no request.
func NewStorage(s config.Backups) (storage backupset.Storage, _ error) {
	switch {
	case s.Dir != "":
		storage = backupset.Directory(s.Dir)
	case s.Bucket.Name != "":
		bucket, err := NewBucket(s.Bucket)
		if err != nil {
			return nil, yr.E("schedule backups", yr.ParamInvalid, "%v; values.backup.obs_endpoint is HOST or HOST:PORT", err)
		}
		storage = bucket
	}
	return storage, nil
}

// NewBucket makes no request.
func NewBucket(o config.Bucket) (*Bucket, error) {
	transport, err := minio.DefaultTransport(o.HTTPS)
	if err != nil {
		return nil, err
	}
	client, err := s3client.New(o, transport)
	return &Bucket{core: minio.Core{Client: client}, transport: transport, name: o.Name}, err
}

// Close implements Storage.
func (b *Bucket) Close() { b.transport.CloseIdleConnections() }

// Put implements Storage.
func (b *Bucket) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	r, w := io.Pipe()
	written := make(chan struct{})
	go func() {
		defer close(written)
		err := write(w)
		if err != nil { // the library would take a bare io.EOF or io.ErrUnexpectedEOF for the end
			err = errors.New(err.Error())
		}
		w.CloseWithError(err)
	}()
	_, err := b.core.Client.PutObject(ctx, b.name, bucketFolder+name, r, -1, minio.PutObjectOptions{PartSize: partBytes, ContentType: "application/x-tar"})
	_ = r.Close()
	<-written
	return b.failed(err)
}

// PutBytes implements Storage.
func (b *Bucket) PutBytes(ctx context.Context, name string, contents []byte) error {
	_, err := b.core.Client.PutObject(ctx, b.name, bucketFolder+name, bytes.NewReader(contents), int64(len(contents)),
		minio.PutObjectOptions{})
	return b.failed(err)
}

// Open implements Storage.
func (b *Bucket) Open(ctx context.Context, name string) (io.ReadSeekCloser, error) {
	object, err := b.core.Client.GetObject(ctx, b.name, bucketFolder+name, minio.GetObjectOptions{})
	return object, b.failed(err)
}

// List implements Storage.
func (b *Bucket) List(ctx context.Context, prefix string) (names []string, err error) {
	for o := range b.core.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: bucketFolder + prefix}) {
		if o.Err != nil {
			return nil, b.failed(o.Err)
		}
		if !strings.HasSuffix(o.Key, "/") {
			names = append(names, strings.TrimPrefix(o.Key, bucketFolder))
		}
	}
	return names, ctx.Err()
}

// Remove implements Storage.
func (b *Bucket) Remove(ctx context.Context, name string) error {
	return b.failed(b.core.RemoveObject(ctx, b.name, bucketFolder+name, minio.RemoveObjectOptions{}))
}

// Sweep implements Storage.
func (b *Bucket) Sweep(ctx context.Context, prefix string) error {
	found, err := b.core.ListMultipartUploads(ctx, b.name, bucketFolder+prefix, "", "", "", 0)
	for _, u := range found.Uploads {
		err = errors.Join(err, b.core.AbortMultipartUpload(ctx, b.name, u.Key, u.UploadID))
	}
	return b.failed(err)
}

func (b *Bucket) failed(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("bucket %s at %s: %w", b.name, b.core.EndpointURL().Host, err)
}
