// Package backup writes, verifies and restores backups of what the masters store, takes them on a schedule, and recovers
// a cluster from the data directory of one master. Restoring and recovering work on files and contact no node.
package backup

import (
	"archive/tar"
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"os"
	"strings"
	"time"

	"yr/pkg/backupset"
	"yr/pkg/cluster"
	"yr/pkg/durable/engine"
	"yr/pkg/edition"
	"yr/pkg/yr"
)

// A backup is a tar archive with these entries, and those of pkg/backupset.
// Released versions wrote no manifest, and an empty last entry.
const (
	formatEntry   = backupset.FormatEntry
	manifestEntry = "manifest"
	recordsEntry  = "records"
	registryEntry = "registry"
	identityEntry = "identity"         // of the master that took the backup
	endEntry      = backupset.EndEntry // last: the CRC-32C of the contents of all other entries but chunks, in hexadecimal

	bufferBytes   = 1 << 20
	maxSmallEntry = 64 << 10
)

// Manifest says where a backup comes from.
type Manifest struct {
	Cluster yr.ClusterID `json:"cluster,omitempty"`
	Node    yr.Node      `json:"node,omitempty"`
	Version string       `json:"version,omitempty"`
	Taken   time.Time    `json:"taken"`
	// Local says that no majority has confirmed the contents, so the last acknowledged writes may be missing.
	Local bool `json:"local,omitempty"`
	// ExternalRegistry says that the master had no embedded etcd, so the backup has no registry.
	ExternalRegistry bool `json:"external_registry,omitempty"`
	// Edition and TLS are those of datadir.Membership. A start needs them before it opens the registry.
	Edition edition.Edition `json:"edition,omitempty"`
	TLS     bool            `json:"tls,omitempty"`
	// Needs is the oldest release that restores the backup. Write sets it. It is empty before 0.6.0.
	Needs string `json:"needs,omitempty"`
	// Token is the fingerprint of the token that opens the backup. It is empty before 0.6.0, and during a rotation.
	Token string `json:"token_fingerprint,omitempty"`
}

// Source is the master that takes a backup.
type Source struct {
	Manifest
	Identity string
	Records  *engine.Group
	Registry *cluster.Member // nil: it is external
	TempDir  string          // holds a copy of the registry meanwhile
	// Confirm fails if the Manifest no longer applies. It is called after the records and the registry are fixed.
	Confirm func(context.Context) error
	// Lasting copies the lasting folders. It is called after the records are fixed, so that the files are not older.
	Lasting func(context.Context, backupset.PutChunk) (backupset.Index, error)
}

func newChecksum() hash.Hash32 { return crc32.New(crc32.MakeTable(crc32.Castagnoli)) }

// Write writes a backup. The records stream from their files, so memory does not grow with their size.
func Write(ctx context.Context, w io.Writer, s Source) error {
	registry, err := s.tempFile()
	if err != nil {
		return err
	}
	defer registry.Close()
	s.ExternalRegistry, s.Needs = s.Registry == nil, firstRelease(s.Edition)
	manifest, err := json.Marshal(s.Manifest)
	if err != nil {
		return err
	}
	buffered := bufio.NewWriterSize(w, bufferBytes)
	a := &archiveWriter{tar: tar.NewWriter(buffered), sum: newChecksum(), time: s.Taken}
	err = s.Records.Backup(ctx, func(size int64) (io.Writer, error) {
		// The registry is copied after the records are fixed, so that it is not older, and before anything is sent.
		if err := s.copyRegistry(ctx, registry); err != nil {
			return nil, err
		}
		if err := s.Confirm(ctx); err != nil {
			return nil, err
		}
		err := errors.Join(a.addText(formatEntry, ""), a.addText(manifestEntry, string(manifest)), a.stopOlderReleases(s.Needs))
		if err != nil {
			return nil, err
		}
		return a.begin(recordsEntry, size)
	})
	if err != nil {
		return err
	}
	if s.Registry != nil {
		if err := a.addFile(registryEntry, registry); err != nil {
			return err
		}
	}
	if err := a.addText(identityEntry, s.Identity+"\n"); err != nil {
		return err
	}
	if err := a.addLasting(ctx, &s); err != nil {
		return err
	}
	return errors.Join(a.addText(endEntry, fmt.Sprintf("%08x", a.sum.Sum32())), a.tar.Close(), buffered.Flush())
}

func (s *Source) tempFile() (*os.File, error) {
	f, err := os.CreateTemp(s.TempDir, ".backup-")
	if err != nil {
		return nil, yr.Wrap("back up", yr.DiskFailed, err)
	}
	_ = os.Remove(f.Name()) // so that a crash leaves nothing
	return f, nil
}

func (s *Source) copyRegistry(ctx context.Context, to *os.File) error {
	if s.Registry == nil {
		return nil
	}
	snapshot, err := s.tempFile()
	if err != nil {
		return err
	}
	defer snapshot.Close()
	take := s.Registry.Backup
	if s.Local {
		take = s.Registry.Salvage
	}
	if err := take(ctx, snapshot); err != nil {
		return err
	}
	return yr.Wrap("back up the registry", yr.DiskFailed, cluster.CopyWithoutHistory(snapshot, to))
}

type archiveWriter struct {
	tar  *tar.Writer
	sum  hash.Hash32
	time time.Time
}

func (a *archiveWriter) begin(name string, size int64) (io.Writer, error) {
	return io.MultiWriter(a.tar, a.sum), a.tar.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: size, ModTime: a.time})
}

func (a *archiveWriter) add(name string, size int64, content io.Reader) error {
	w, err := a.begin(name, size)
	if err == nil {
		_, err = io.Copy(w, content)
	}
	return err
}

func (a *archiveWriter) addText(name, text string) error {
	return a.add(name, int64(len(text)), strings.NewReader(text))
}

func (a *archiveWriter) addFile(name string, f *os.File) error {
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	return a.add(name, size, io.NewSectionReader(f, 0, size))
}

// Contents describes a backup that was read to its end.
type Contents struct {
	Manifest
	Checksum     string `json:"checksum"`
	RecordsBytes int64  `json:"records_bytes"`

	Lasting  *backupset.Index `json:"-"`                  // nil in a backup from before 0.5.0
	Warnings []string         `json:"warnings,omitempty"` // the files that the backup lacks

	identity string
}

// Verify reads a backup and checks that it is complete and that all its checksums fit. It writes nothing.
func Verify(ctx context.Context, r io.Reader, lasting Lasting) (Contents, error) {
	chunks := lasting.reader("")
	c, err := read(ctx, r, chunks, func(records io.Reader) error { return engine.Verify(records, 0) }, cluster.Verify)
	if err != nil && ctx.Err() == nil && c.checkRelease() == nil {
		err = yr.E("verify the backup", yr.ParamInvalid, "it is damaged, cut short, or no backup of this version of yr: %v", err)
	}
	if err != nil {
		return c, err
	}
	c.Warnings = c.Lasting.Warnings()
	return c, chunks.complete(ctx, c.Lasting)
}

// read passes the large entries to their readers, and checks the archive around them.
func read(ctx context.Context, r io.Reader, chunks *chunkReader, records func(io.Reader) error,
	registry func(r io.Reader, size int64) error,
) (c Contents, err error) {
	archive, sum := tar.NewReader(bufio.NewReaderSize(cancelable{ctx, r}, bufferBytes)), newChecksum()
	first, err := archive.Next()
	if err != nil || first.Name != formatEntry {
		return c, fmt.Errorf("it does not begin with the entry %s", formatEntry)
	}
	c.Taken = first.ModTime
	seen := map[string]bool{}
	for {
		h, err := archive.Next()
		if err != nil {
			return c, fmt.Errorf("its last entry is missing: %w", err)
		}
		if h.Name == endEntry {
			break
		}
		if name, isChunk := strings.CutPrefix(h.Name, backupset.ChunkPrefix); isChunk {
			if err := chunks.readEntry(name, archive); err != nil {
				return c, err
			}
			continue
		}
		isFirst := !seen[h.Name]
		seen[h.Name] = true
		content := io.TeeReader(archive, sum)
		switch h.Name {
		case recordsEntry:
			c.RecordsBytes, err = h.Size, records(content)
		case registryEntry:
			err = registry(content, h.Size)
		case manifestEntry:
			if isFirst { // see stopOlderReleases
				err = json.NewDecoder(io.LimitReader(content, maxSmallEntry)).Decode(&c.Manifest)
			}
			if err := c.checkRelease(); err != nil {
				return c, err
			}
		case backupset.IndexEntry:
			c.Lasting, err = backupset.DecodeIndex(content)
		case identityEntry:
			c.identity, err = readText(content)
		}
		if err == nil {
			_, err = io.Copy(io.Discard, content) // also an entry of a later version
		}
		if err != nil {
			return c, fmt.Errorf("entry %s: %w", h.Name, err)
		}
	}
	c.Checksum = fmt.Sprintf("%08x", sum.Sum32())
	stated, err := readText(archive)
	if _, end := archive.Next(); err != nil || !errors.Is(end, io.EOF) {
		return c, errors.New("it does not end after its last entry")
	}
	switch {
	case stated != c.Checksum && (stated != "" || seen[manifestEntry]):
		return c, errors.New("its checksum does not fit")
	case !seen[recordsEntry] || !seen[registryEntry] && !c.ExternalRegistry:
		return c, errors.New("it lacks the records or the registry")
	}
	return c, nil
}

// readManifest reads only the beginning of a backup.
func readManifest(r io.Reader) (m Manifest, _ error) {
	archive := tar.NewReader(r)
	for _, name := range []string{formatEntry, manifestEntry} {
		if h, err := archive.Next(); err != nil || h.Name != name {
			return m, fmt.Errorf("it lacks the entry %s", name)
		}
	}
	err := json.NewDecoder(io.LimitReader(archive, maxSmallEntry)).Decode(&m)
	return m, err
}

func readText(r io.Reader) (string, error) {
	text, err := io.ReadAll(io.LimitReader(r, maxSmallEntry))
	return string(text), err
}

// cancelable is a reader that fails once its context has ended.
type cancelable struct {
	ctx context.Context
	r   io.Reader
}

func (c cancelable) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, yr.Wrap("read the backup", yr.Interrupted, err)
	}
	return c.r.Read(p)
}
