package packages

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"yr/pkg/yr"
)

// A node's copy of a package is a folder in Options.Dir, which gets its final name once it is complete.
// The folder's modification time records its last use.
const (
	codeFolder = "code" // the unpacked files inside a copy
	uriFile    = "uri"  // the package's URI inside a copy
	jobPrefix  = "job-" // marks a copy that is private to one job
	tempPrefix = ".tmp" // marks a copy that is being created or removed
)

// ForApplication begins the job of a copy that is private to an application. It is kept as long as a shared copy.
const ForApplication = "application "

// Dir returns the local folder with the files of a package, and unpacks the package if necessary.
// If job is not empty, the copy is private to that job.
//
// hot: every worker with a package waits for Dir. Finding the copy of a content-addressed package costs one system
// call. Any other URI may point to a new zip, so it also costs one read of the records.
func (s *Store) Dir(ctx context.Context, uri, job string) (string, error) {
	return s.dirOf(ctx, uri, Owner{Job: job})
}

func (s *Store) dirOf(ctx context.Context, uri string, owner Owner) (string, error) {
	if err := CheckURI(uri); err != nil {
		return "", err
	}
	var version string
	var p Package
	if path, ok := strings.CutPrefix(uri, fileScheme); ok {
		info, err := os.Stat(path)
		if err == nil && info.IsDir() {
			return path, nil
		}
		if err != nil || !info.Mode().IsRegular() {
			return "", yr.E("package", yr.UserCodeLoad, "there is no file %q on this node; copy it there, or upload it", path)
		}
		version = fmt.Sprint(info.Size(), info.ModTime().UnixNano())
	} else if !contentAddressed(uri) {
		var err error
		if p, err = s.head(ctx, uri); err != nil {
			return "", asLoadError(err)
		}
		version = p.SHA256
	}
	folder := s.copyFolder(uri, version, owner)
	if err := s.ensureCopy(ctx, folder, func() error { return s.unpack(ctx, uri, p, folder, owner) }); err != nil {
		return "", asLoadError(err)
	}
	return owner.codeDir(folder), nil
}

// copyFolder returns the folder of a copy. version is empty for a content-addressed package.
func (s *Store) copyFolder(uri, version string, owner Owner) string {
	prefix, job := "", owner.Job
	if owner.Tenant != "" {
		uri = fmt.Sprintf("%q %q %s", owner.Tenant, owner.Dir, uri)
	}
	if job != "" {
		prefix, version = jobPrefix, version+"\x00"+job
	}
	if strings.HasPrefix(job, ForApplication) {
		prefix = ""
	}
	key := sha256.Sum256([]byte(s.opt.Boot + "\x00" + uri + "\x00" + version))
	return filepath.Join(s.opt.Dir, prefix+hex.EncodeToString(key[:12]))
}

// asLoadError gives a missing package the error code of a missing module.
func asLoadError(err error) error {
	if errors.Is(err, yr.ObjectNotFound) {
		return &yr.Error{Op: "working_dir", Code: yr.UserCodeLoad, Err: err}
	}
	return err
}

// ensureCopy records the use of a copy. If the copy does not exist, one caller at a time tries to create it.
func (s *Store) ensureCopy(ctx context.Context, folder string, unpack func() error) error {
	for {
		s.mu.Lock()
		if s.touch(folder) == nil {
			s.mu.Unlock()
			return nil
		}
		done := s.unpacking[folder]
		if done == nil {
			break
		}
		s.mu.Unlock()
		select {
		case <-done:
		case <-ctx.Done():
			return yr.Wrap("unpack a package", yr.ScheduleCancelled, ctx.Err())
		}
	}
	done := make(chan struct{})
	s.unpacking[folder] = done
	s.mu.Unlock()
	err := unpack()
	s.mu.Lock()
	delete(s.unpacking, folder)
	s.mu.Unlock()
	close(done)
	return err
}

func (s *Store) touch(folder string) error { return os.Chtimes(folder, time.Time{}, s.opt.Now()) }

// unpack creates a copy. p is zero if the caller has not read the records.
func (s *Store) unpack(ctx context.Context, uri string, p Package, folder string, owner Owner) (err error) {
	if IsStored(uri) && p.URI == "" {
		if p, err = s.Find(ctx, uri); err != nil {
			return err
		}
	}
	op := fmt.Sprintf("package %q", uri)
	zip, err := s.fetch(ctx, uri, p, owner)
	if err != nil {
		return wrapError(op, yr.UserCodeLoad, err)
	}
	defer zip.Close()
	return wrapError(op, yr.UserCodeLoad, s.fill(ctx, folder, uri, zip, owner))
}

func (s *Store) fetch(ctx context.Context, uri string, p Package, owner Owner) (*os.File, error) {
	if path, ok := strings.CutPrefix(uri, fileScheme); ok {
		return owner.open(path)
	}
	zip, err := s.tempFile()
	if err != nil {
		return nil, err
	}
	if err := s.Copy(ctx, zip, p); err != nil {
		_ = zip.Close()
		return nil, err
	}
	return zip, nil
}

func (s *Store) fill(ctx context.Context, folder, uri string, zip *os.File, owner Owner) error {
	if err := os.MkdirAll(s.opt.Dir, 0o750); err != nil {
		return err
	}
	fresh, err := os.MkdirTemp(s.opt.Dir, tempPrefix)
	if err != nil {
		return err
	}
	defer os.RemoveAll(fresh)
	err = s.opt.Space.Guard(ctx, func(ctx context.Context) error { return unzip(ctx, zip, filepath.Join(fresh, codeFolder)) })
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(fresh, uriFile), []byte(uri), 0o600); err != nil {
		return err
	}
	if err := owner.take(fresh, folder); err != nil {
		return err
	}
	return os.Rename(fresh, folder)
}
