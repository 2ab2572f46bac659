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

// A node's copy of a package is a folder of Options.Dir, which gets its name when it is whole.
// Its time of modification is that of its last use.
const (
	codeFolder = "code" // in a copy: the files
	uriFile    = "uri"  // in a copy: what it is one of
	ofJob      = "job-" // begins the name of a copy that one job has
	unfinished = ".tmp" // begins the name of what is being made or removed
)

// Dir returns the folder of this node that has the files of a package, and unpacks it if there is none.
// A job that is named gets a copy that nobody else has.
//
// hot: every worker with a package waits for it. The copy of one that is named by its content costs one system
// call; any other name may have got another zip, which takes one read of the records to know.
func (s *Store) Dir(ctx context.Context, uri, job string) (string, error) {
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
	} else if !digestURI.MatchString(uri) && !rayURI.MatchString(uri) {
		var err error
		if p, err = s.head(ctx, uri); err != nil {
			return "", unloadable(err)
		}
		version = p.SHA256
	}
	prefix := ""
	if job != "" {
		prefix, version = ofJob, version+"\x00"+job
	}
	key := sha256.Sum256([]byte(s.opt.Boot + "\x00" + uri + "\x00" + version))
	folder := filepath.Join(s.opt.Dir, prefix+hex.EncodeToString(key[:12]))
	if err := s.once(ctx, folder, func() error { return s.unpack(ctx, uri, p, folder) }); err != nil {
		return "", unloadable(err)
	}
	return filepath.Join(folder, codeFolder), nil
}

// unloadable gives a package that is missing the code of a module that is.
func unloadable(err error) error {
	if errors.Is(err, yr.ObjectNotFound) {
		return &yr.Error{Op: "working_dir", Code: yr.UserCodeLoad, Err: err}
	}
	return err
}

// once notes the use of a copy. If there is none, one caller at a time tries to make it.
func (s *Store) once(ctx context.Context, folder string, unpack func() error) error {
	for {
		s.mu.Lock()
		if touch(folder) == nil {
			s.mu.Unlock()
			return nil
		}
		over := s.unpacking[folder]
		if over == nil {
			break
		}
		s.mu.Unlock()
		select {
		case <-over:
		case <-ctx.Done():
			return yr.Wrap("unpack a package", yr.ScheduleCancelled, ctx.Err())
		}
	}
	over := make(chan struct{})
	s.unpacking[folder] = over
	s.mu.Unlock()
	err := unpack()
	s.mu.Lock()
	delete(s.unpacking, folder)
	s.mu.Unlock()
	close(over)
	return err
}

func touch(folder string) error { return os.Chtimes(folder, time.Time{}, time.Now()) }

// unpack makes a copy. p is zero if the records have not been asked.
func (s *Store) unpack(ctx context.Context, uri string, p Package, folder string) (err error) {
	if IsStored(uri) && p.URI == "" {
		if p, err = s.Find(ctx, uri); err != nil {
			return err
		}
	}
	op := fmt.Sprintf("package %q", uri)
	zip, err := s.fetch(ctx, uri, p)
	if err != nil {
		return failed(op, yr.UserCodeLoad, err)
	}
	defer zip.Close()
	return failed(op, yr.UserCodeLoad, s.fill(ctx, folder, uri, zip))
}

func (s *Store) fetch(ctx context.Context, uri string, p Package) (*os.File, error) {
	if path, ok := strings.CutPrefix(uri, fileScheme); ok {
		return os.Open(path)
	}
	zip, err := s.spool()
	if err != nil {
		return nil, err
	}
	if err := s.Copy(ctx, zip, p); err != nil {
		_ = zip.Close()
		return nil, err
	}
	return zip, nil
}

func (s *Store) fill(ctx context.Context, folder, uri string, zip *os.File) error {
	if err := os.MkdirAll(s.opt.Dir, 0o750); err != nil {
		return err
	}
	fresh, err := os.MkdirTemp(s.opt.Dir, unfinished)
	if err != nil {
		return err
	}
	defer os.RemoveAll(fresh)
	if err := unzip(ctx, zip, filepath.Join(fresh, codeFolder)); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(fresh, uriFile), []byte(uri), 0o600); err != nil {
		return err
	}
	return os.Rename(fresh, folder)
}
