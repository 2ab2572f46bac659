package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/minio/minio-go/v7"

	"yr/pkg/config"
	"yr/pkg/disk"
	"yr/pkg/s3client"
)

// Directory is a Storage. It is made at the first backup.
type Directory string

// Put implements Storage.
func (d Directory) Put(_ context.Context, name string, write func(io.Writer) error) error {
	if err := disk.MakeDir(string(d)); err != nil {
		return err
	}
	return disk.WriteFile(filepath.Join(string(d), name), write)
}

// List implements Storage.
func (d Directory) List(_ context.Context, prefix string) (names []string, err error) {
	entries, err := os.ReadDir(string(d))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix) {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// Remove implements Storage.
func (d Directory) Remove(_ context.Context, name string) error {
	return os.Remove(filepath.Join(string(d), name))
}

// Sweep implements Storage.
func (d Directory) Sweep(ctx context.Context, prefix string) error {
	names, err := d.List(ctx, "."+prefix)
	for _, name := range names {
		err = errors.Join(err, d.Remove(ctx, name))
	}
	return err
}

const (
	bucketFolder = "backups/"
	// partBytes is the memory that an upload takes. S3 allows 10000 parts, so a backup may have 156 GiB.
	partBytes = 16 << 20
)

// Bucket is a Storage in an S3-compatible store.
type Bucket struct {
	core      minio.Core
	transport *http.Transport
	name      string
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

// Close ends the idle connections.
func (b *Bucket) Close(context.Context) error {
	b.transport.CloseIdleConnections()
	return nil
}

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

// List implements Storage.
func (b *Bucket) List(ctx context.Context, prefix string) (names []string, err error) {
	for o := range b.core.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: bucketFolder + prefix, Recursive: true}) {
		if o.Err != nil {
			return nil, b.failed(o.Err)
		}
		names = append(names, strings.TrimPrefix(o.Key, bucketFolder))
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
