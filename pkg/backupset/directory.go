package backupset

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"yr/pkg/disk"
)

// Storage is a directory or a bucket. A name may begin with a folder.
type Storage interface {
	// Put stores the output of write. The name appears only when the contents are complete.
	Put(ctx context.Context, name string, write func(io.Writer) error) error
	// PutBytes is like Put, for contents that are in memory.
	PutBytes(ctx context.Context, name string, contents []byte) error
	Open(ctx context.Context, name string) (io.ReadSeekCloser, error)
	// List returns the files whose names have a prefix, and no slash after it.
	List(ctx context.Context, prefix string) (names []string, err error)
	Remove(ctx context.Context, name string) error
	// Sweep removes what interrupted calls of Put have left.
	Sweep(ctx context.Context, prefix string) error
	// Close ends idle connections.
	Close()
}

// Directory is a Storage. It is made at the first backup.
type Directory string

func (d Directory) path(name string) string { return filepath.Join(string(d), name) }

// Put implements Storage.
func (d Directory) Put(_ context.Context, name string, write func(io.Writer) error) error {
	if err := disk.MakeDir(filepath.Dir(d.path(name))); err != nil {
		return err
	}
	return disk.WriteFile(d.path(name), write)
}

// PutBytes implements Storage.
func (d Directory) PutBytes(ctx context.Context, name string, contents []byte) error {
	return d.Put(ctx, name, func(w io.Writer) error {
		_, err := w.Write(contents)
		return err
	})
}

// Open implements Storage.
func (d Directory) Open(_ context.Context, name string) (io.ReadSeekCloser, error) {
	return os.Open(d.path(name))
}

// List implements Storage.
func (d Directory) List(_ context.Context, prefix string) (names []string, err error) {
	folder, begin := filepath.Split(prefix)
	entries, err := os.ReadDir(d.path(folder))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), begin) && e.Type().IsRegular() {
			names = append(names, folder+e.Name())
		}
	}
	return names, err
}

// Remove implements Storage.
func (d Directory) Remove(_ context.Context, name string) error { return os.Remove(d.path(name)) }

// Sweep implements Storage.
func (d Directory) Sweep(ctx context.Context, prefix string) error {
	names, err := d.List(ctx, "."+prefix)
	for _, name := range names {
		err = errors.Join(err, d.Remove(ctx, name))
	}
	return err
}

// Close implements Storage.
func (Directory) Close() {}

// ReadChunk reads and checks a chunk in a directory of chunks.
func (d Directory) ReadChunk(name string) ([]byte, error) {
	file, err := os.Open(d.path(filepath.Base(name)))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return ReadChunk(name, file)
}
