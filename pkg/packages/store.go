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
	"yr/pkg/share"
	"yr/pkg/space"
	"yr/pkg/yr"
)

// The records hold each zip in chunks, and a head record for each URI, which is written last.
const (
	headsPrefix  = "packages/heads/"  // URI: a Package as JSON
	chunksPrefix = "packages/chunks/" // LEASE/OFFSET: bytes of the zip
	chunkBytes   = 4 << 20

	// recordsTimeout limits one request to the records.
	recordsTimeout = 10 * time.Second
)

// Package describes a zip in the records.
type Package struct {
	URI    string `json:"uri"`
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`

	lease  durable.Lease
	claims claims // set by Find
}

// Options configure a Store.
type Options struct {
	Records durable.Store // if nil, only packages on this node's disk can be used
	Dir     string        // holds this node's unpacked copies and nothing else
	Space   *space.Disk   // the disk of Dir; may be nil
	// Boot changes when the machine starts. Copies from earlier boots are ignored, so unpacking needs no fsync.
	Boot string

	Needed func() []string // URIs that registered functions name; may be nil
	InUse  func() []string // the results of Dir for running workers; may be nil
	// OfPrograms returns the URIs with which this node's programs can start workers. It may be nil.
	OfPrograms func() []string
	// RenewNeeded makes this node renew the Needed packages. At least one node of the cluster must set it.
	RenewNeeded bool

	// Charges reports whether a tenant's uploads count as its stored bytes. It may be nil.
	Charges func(yr.Tenant) bool

	Now func() time.Time // the wall clock; nil: time.Now
	Log zerolog.Logger
}

// Store manages the cluster's packages and this node's copies. It is safe for concurrent use.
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
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Store{opt: o, unpacking: map[string]chan struct{}{}}
}

// Put stores a zip under a URI, which defaults to URIOf the zip, and replaces any earlier package with that URI.
// It rejects a zip that nodes could not unpack.
func (s *Store) Put(ctx context.Context, uri string, zip io.Reader) (Package, error) {
	return s.put(ctx, "", uri, zip)
}

// put is Put with a claim for a tenant.
func (s *Store) put(ctx context.Context, tenant yr.Tenant, uri string, zip io.Reader) (Package, error) {
	const op = "upload a package"
	if err := checkStored(uri); uri != "" && err != nil {
		return Package{}, err
	}
	if err := s.opt.Space.AdmitFiles(0); err != nil {
		return Package{}, yr.Wrap(op, yr.DiskFull, err)
	}
	file, err := s.tempFile()
	if err != nil {
		return Package{}, wrapError(op, yr.DiskFailed, err)
	}
	defer file.Close()
	sum := sha256.New()
	size, err := io.Copy(io.MultiWriter(file, sum), io.LimitReader(zip, MaxBytes+1))
	if err == nil {
		err = verify(ctx, file)
	}
	if err != nil {
		return Package{}, wrapError(op, yr.ParamInvalid, err)
	}
	p := Package{URI: uri, Size: size, SHA256: hex.EncodeToString(sum.Sum(nil))}
	switch own := uriOfDigest(p.SHA256); {
	case uri == "":
		p.URI = own
	case uri != own && digestURI.MatchString(uri):
		return Package{}, yr.E(op, yr.ParamInvalid, "a name like %s has the SHA-256 of its zip; call this one %s, or something else", uri, own)
	}
	existing, err := s.Find(ctx, p.URI)
	switch {
	case err == nil && existing.SHA256 == p.SHA256:
		return existing, yr.Wrap(op, yr.Communication, s.addClaim(ctx, tenant, existing))
	case err != nil && !errors.Is(err, yr.ObjectNotFound):
		return Package{}, err
	}
	p, err = s.write(ctx, tenant, p, file)
	if err == nil && existing.lease != 0 {
		_ = s.revoke(ctx, existing) // on failure, the lease expires
	}
	return p, yr.Wrap(op, yr.Communication, err)
}

// tempFile creates an unlinked temporary file.
func (s *Store) tempFile() (*os.File, error) {
	if err := os.MkdirAll(s.opt.Dir, 0o750); err != nil {
		return nil, err
	}
	f, err := os.CreateTemp(s.opt.Dir, tempPrefix)
	if err == nil {
		_ = os.Remove(f.Name())
	}
	return f, err
}

func (s *Store) write(ctx context.Context, tenant yr.Tenant, p Package, zip io.ReaderAt) (_ Package, err error) {
	granting, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	if p.lease, err = s.opt.Records.Grant(granting, storedTTL); err != nil {
		return p, err
	}
	if s.opt.Charges != nil && s.opt.Charges(tenant) {
		if err = s.apply(ctx, durable.Write{Key: p.chargeKey(tenant), Lease: p.lease}); err != nil {
			_ = s.revoke(context.WithoutCancel(ctx), p) // on failure, the lease expires
			return p, err
		}
	}
	for at := int64(0); at < p.Size; at += chunkBytes {
		chunk := make([]byte, min(chunkBytes, p.Size-at))
		if _, err = zip.ReadAt(chunk, at); err == nil {
			err = s.apply(ctx, durable.Write{Key: p.chunkKey(at), Value: chunk, Lease: p.lease})
		}
		if err != nil {
			_ = s.revoke(context.WithoutCancel(ctx), p) // on failure, the lease expires
			return p, err
		}
	}
	head, err := json.Marshal(p)
	if err != nil {
		return p, err
	}
	writes := []durable.Write{{Key: headsPrefix + p.URI, Value: head, Lease: p.lease}}
	if tenant != "" { // in the same transaction, because a package without claims is public
		writes = append(writes, p.claim(tenant, firstSuffix))
	}
	return p, s.apply(ctx, writes...)
}

func (p Package) chargeKey(tenant yr.Tenant) string {
	return share.ChargeKey(share.Upload, tenant, p.lease, p.Size)
}

func (p Package) chunkKey(at int64) string { return fmt.Sprintf("%s%d/%d", chunksPrefix, p.lease, at) }

// Find describes a package and renews its lease. The error code is ObjectNotFound if the package does not exist.
func (s *Store) Find(ctx context.Context, uri string) (Package, error) {
	p, err := s.head(ctx, uri)
	if err == nil {
		p.claims, err = s.claimsOf(ctx, p)
	}
	if err != nil {
		return p, err
	}
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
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

// Copy writes the zip of a package that Find has returned.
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

// Delete removes a package from the records. Running workers keep their copies. The error code is KeyExists
// if a registered function needs the package.
func (s *Store) Delete(ctx context.Context, uri string) error {
	p, err := s.head(ctx, uri)
	if err != nil {
		return err
	}
	if err := s.checkUnneeded(uri); err != nil {
		return err
	}
	return yr.Wrap("delete package "+uri, yr.Communication, s.revoke(ctx, p))
}

func (s *Store) checkUnneeded(uri string) error {
	if slices.Contains(s.opt.Needed(), uri) {
		return yr.E("delete package "+uri, yr.KeyExists, "it is the code of a registered function; delete that first (`yr list functions`)")
	}
	return nil
}

func (s *Store) get(ctx context.Context, uri, key string) (durable.Record, error) {
	op := "package " + uri
	if s.opt.Records == nil {
		return durable.Record{}, yr.E(op, yr.ParamInvalid, "this cluster has no masters, who keep packages; use one that `yr start --master` began")
	}
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	r, ok, err := s.opt.Records.Get(ctx, key)
	if err == nil && !ok {
		return r, yr.E(op, yr.ObjectNotFound, "it was never uploaded, was deleted, or was not used for %d days; upload it", storedTTL/day)
	}
	return r, yr.Wrap(op, yr.Communication, err)
}

func (s *Store) apply(ctx context.Context, writes ...durable.Write) error {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	_, err := s.opt.Records.Apply(ctx, durable.Txn{Do: writes})
	return err
}

func (s *Store) revoke(ctx context.Context, p Package) error {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	return s.opt.Records.Revoke(ctx, p.lease)
}

// wrapError wraps err with a disk error code if the disk caused it, and with code otherwise.
func wrapError(op string, code yr.Code, err error) error {
	var disk *fs.PathError
	switch {
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		code = yr.DiskFull
	case errors.As(err, &disk):
		code = yr.DiskFailed
	}
	return yr.Wrap(op, code, err)
}
