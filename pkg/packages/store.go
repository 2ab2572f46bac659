package packages

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// Packages in the records: a head for each name, written last, and the zip in chunks.
const (
	headsPrefix  = "packages/heads/"  // URI: a Package as JSON
	chunksPrefix = "packages/chunks/" // LEASE/OFFSET: bytes of the zip
	chunkBytes   = 4 << 20

	// patience is how long one question to the records may take.
	patience = 10 * time.Second
)

// Package describes a zip in the records.
type Package struct {
	URI    string `json:"uri"`
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`

	lease durable.Lease
}

// Options of a Store.
type Options struct {
	Records durable.Store // nil: only packages on this node's disk can be used
	Dir     string        // where this node unpacks them; nothing else lies there
	// Boot changes when the machine starts. What was unpacked before is not trusted, so nothing needs to be synced.
	Boot string

	Needed func() []string // URIs that registered functions name; may be nil
	InUse  func() []string // what Dir has returned for workers that live; may be nil
	// KeepsNeeded says that this node renews what is Needed. Some node of the cluster must.
	KeepsNeeded bool

	Log zerolog.Logger
}

// Store has the cluster's packages, and this node's copies. It is safe for concurrent use.
type Store struct {
	opt     Options
	stop    context.CancelFunc
	running sync.WaitGroup

	mu        sync.Mutex               // orders the use of a copy and its removal
	unpacking map[string]chan struct{} // by the copy's folder; closed when the attempt is over
}

// New makes a closed Store.
func New(o Options) *Store {
	none := func() []string { return nil }
	if o.Needed == nil {
		o.Needed = none
	}
	if o.InUse == nil {
		o.InUse = none
	}
	return &Store{opt: o, unpacking: map[string]chan struct{}{}}
}

// Put keeps a zip under a name, in place of what had it; an empty uri is URIOf the zip. What no node
// could unpack is refused.
func (s *Store) Put(ctx context.Context, uri string, zip io.Reader) (Package, error) {
	const op = "upload a package"
	if err := checkStored(uri); uri != "" && err != nil {
		return Package{}, err
	}
	file, err := s.spool()
	if err != nil {
		return Package{}, failed(op, yr.DiskFailed, err)
	}
	defer file.Close()
	sum := sha256.New()
	size, err := io.Copy(io.MultiWriter(file, sum), io.LimitReader(zip, MaxBytes+1))
	if err == nil {
		err = verify(ctx, file)
	}
	if err != nil {
		return Package{}, failed(op, yr.ParamInvalid, err)
	}
	p := Package{URI: uri, Size: size, SHA256: hex.EncodeToString(sum.Sum(nil))}
	switch own := uriOfDigest(p.SHA256); {
	case uri == "":
		p.URI = own
	case uri != own && digestURI.MatchString(uri):
		return Package{}, yr.E(op, yr.ParamInvalid, "a name like %s has the SHA-256 of its zip; call this one %s, or something else", uri, own)
	}
	there, err := s.Find(ctx, p.URI)
	switch {
	case err == nil && there.SHA256 == p.SHA256:
		return there, nil
	case err != nil && !errors.Is(err, yr.ObjectNotFound):
		return Package{}, err
	}
	p, err = s.write(ctx, p, file)
	if err == nil && there.lease != 0 {
		_ = s.revoke(ctx, there) // else it runs out
	}
	return p, yr.Wrap(op, yr.Communication, err)
}

// spool makes a file without a name.
func (s *Store) spool() (*os.File, error) {
	if err := os.MkdirAll(s.opt.Dir, 0o750); err != nil {
		return nil, err
	}
	f, err := os.CreateTemp(s.opt.Dir, unfinished)
	if err == nil {
		_ = os.Remove(f.Name())
	}
	return f, err
}

func (s *Store) write(ctx context.Context, p Package, zip io.ReaderAt) (_ Package, err error) {
	granting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if p.lease, err = s.opt.Records.Grant(granting, keepStored); err != nil {
		return p, err
	}
	for at := int64(0); at < p.Size; at += chunkBytes {
		chunk := make([]byte, min(chunkBytes, p.Size-at))
		if _, err = zip.ReadAt(chunk, at); err == nil {
			err = s.set(ctx, p.chunkKey(at), chunk, p.lease)
		}
		if err != nil {
			_ = s.revoke(context.WithoutCancel(ctx), p) // else it runs out
			return p, err
		}
	}
	head, err := json.Marshal(p)
	if err != nil {
		return p, err
	}
	return p, s.set(ctx, headsPrefix+p.URI, head, p.lease)
}

func (p Package) chunkKey(at int64) string { return fmt.Sprintf("%s%d/%d", chunksPrefix, p.lease, at) }

// Find describes a package, and counts as a use of it. The code is ObjectNotFound if there is none.
func (s *Store) Find(ctx context.Context, uri string) (Package, error) {
	p, err := s.head(ctx, uri)
	if err != nil {
		return p, err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return p, yr.Wrap("package "+uri, yr.Communication, s.opt.Records.Renew(ctx, p.lease))
}

func (s *Store) head(ctx context.Context, uri string) (p Package, err error) {
	if err := checkStored(uri); err != nil {
		return p, err
	}
	r, err := s.get(ctx, uri, headsPrefix+uri)
	if err != nil {
		return p, err
	}
	p.lease = r.Lease
	err = json.Unmarshal(r.Value, &p)
	return p, yr.Wrap("package "+uri, yr.VersionMismatch, err)
}

// Copy writes the zip of a package that was found.
func (s *Store) Copy(ctx context.Context, to io.Writer, p Package) error {
	for at := int64(0); at < p.Size; at += chunkBytes {
		r, err := s.get(ctx, p.URI, p.chunkKey(at))
		if err != nil {
			return err
		}
		if _, err := to.Write(r.Value); err != nil {
			return err
		}
	}
	return nil
}

// Delete removes a package from the records; workers that have it go on. The code is KeyExists
// if a registered function needs it.
func (s *Store) Delete(ctx context.Context, uri string) error {
	p, err := s.head(ctx, uri)
	if err != nil {
		return err
	}
	if slices.Contains(s.opt.Needed(), uri) {
		return yr.E("delete package "+uri, yr.KeyExists, "it is the code of a registered function; delete that first (`yr list functions`)")
	}
	return yr.Wrap("delete package "+uri, yr.Communication, s.revoke(ctx, p))
}

func (s *Store) get(ctx context.Context, uri, key string) (durable.Record, error) {
	op := "package " + uri
	if s.opt.Records == nil {
		return durable.Record{}, yr.E(op, yr.ParamInvalid, "this cluster has no masters, who keep packages; use one that `yr start --master` began")
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	r, ok, err := s.opt.Records.Get(ctx, key)
	if err == nil && !ok {
		return r, yr.E(op, yr.ObjectNotFound, "it was never uploaded, was deleted, or was not used for %d days; upload it", keepStored/day)
	}
	return r, yr.Wrap(op, yr.Communication, err)
}

func (s *Store) set(ctx context.Context, key string, value []byte, lease durable.Lease) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	_, err := s.opt.Records.Apply(ctx, durable.Txn{Do: []durable.Write{{Key: key, Value: value, Lease: lease}}})
	return err
}

func (s *Store) revoke(ctx context.Context, p Package) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return s.opt.Records.Revoke(ctx, p.lease)
}

// failed gives err the code of the disk if that is to blame, and otherwise the one that is given.
func failed(op string, code yr.Code, err error) error {
	var disk *fs.PathError
	switch {
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		code = yr.DiskFull
	case errors.As(err, &disk):
		code = yr.DiskFailed
	}
	return yr.Wrap(op, code, err)
}
