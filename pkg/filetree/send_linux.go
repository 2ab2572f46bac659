package filetree

// Walks a tree, divides it into segments, and sends those that the receiver lacks.

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"time"
)

const (
	// The hash of a path decides whether a segment ends there, so that a new file moves no other boundary. A segment
	// has segmentBytes on average, if each path counts as pathBytes more than its size.
	segmentBytes    = 16 << 20
	pathBytes       = 64 << 10
	maxSegmentBytes = 4 * segmentBytes

	bufferBytes  = 256 << 10
	readAttempts = 3 // for a file that changes while it is read
	maxWarnings  = 10
)

// settleTime is the age from which a file's times are sure to show its next change. Some file systems count in seconds.
var settleTime = 2 * time.Second

// Source says what to send.
type Source struct {
	Root    *os.Root
	Paths   []string // of files and folders in Root; missing ones are skipped
	Known   []string // the IDs of the receiver's segments
	Salt    string   // is part of every ID
	TempDir string   // holds a copy of one database at a time
	// AcceptAppends says that the beginning of a file that keeps growing, such as a log, is an exact copy.
	AcceptAppends bool
}

type entry struct {
	path   string
	info   fs.FileInfo
	digest []byte // nil if the file's times show every write
}

type sender struct {
	Source
	ctx      context.Context
	out      frameWriter
	archive  *tar.Writer
	buffer   []byte
	warnings []string

	reliableTimes map[uint64]bool // the devices for which timesShowWrites

	// The segment that is being collected.
	entries  []entry
	bytes    int64
	stamps   []byte // the input of its ID
	unstable bool   // the stamps may not identify the content, so the segment gets no ID
}

// Send writes a copy of folders, files and symbolic links. It skips sockets, pipes and devices, and never leaves the root.
func Send(ctx context.Context, w io.Writer, from Source) error {
	s := &sender{Source: from, ctx: ctx, out: frameWriter{bufio.NewWriterSize(w, bufferBytes)}}
	s.archive, s.buffer = tar.NewWriter(s.out), make([]byte, bufferBytes)
	s.Known, s.reliableTimes = slices.Sorted(slices.Values(s.Known)), map[uint64]bool{}
	for _, path := range s.Paths {
		if target, err := s.Root.Readlink(path); err == nil {
			s.warnf("%q is a link, and the files at its target %q are not copied", path, target)
		}
		if err := s.visit(path, true); err != nil {
			return err
		}
		if err := s.endSegment(); err != nil {
			return err
		}
	}
	for _, warning := range s.warnings {
		_ = s.out.frame(warningFrame, []byte(warning)) // Flush returns the error
	}
	_ = s.out.frame(lastFrame, nil)
	return s.out.to.Flush()
}

func (s *sender) warnf(format string, args ...any) {
	if len(s.warnings) < maxWarnings {
		s.warnings = append(s.warnings, fmt.Sprintf(format, args...))
	} else if len(s.warnings) == maxWarnings {
		s.warnings = append(s.warnings, "further files are not copied exactly")
	}
}

// skip handles the failure to open a path. It returns nil if the copy can go on without that path.
func (s *sender) skip(path string, err error) error {
	s.unstable = true
	switch {
	case errors.Is(err, fs.ErrPermission):
		s.warnf("%q is not copied, because the node's user may not read it", path)
	case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR):
		return err
	}
	return nil
}

func (s *sender) visit(path string, mayHaveJournal bool) error {
	if err := s.ctx.Err(); err != nil {
		return err
	}
	if database, ok := databaseOf(path); ok && s.isDatabase(database) {
		return nil // it is sent with its database
	}
	info, err := s.Root.Lstat(path)
	if err != nil {
		return s.skip(path, err)
	}
	if info.Size() >= segmentBytes && len(s.entries) > 0 { // so that a change beside a large file does not send it again
		if err := s.endSegment(); err != nil {
			return err
		}
	}
	if mayHaveJournal {
		for _, suffix := range journalSuffixes {
			if info, err := s.Root.Lstat(path + suffix); err == nil {
				s.addStamp(path+suffix, info)
			}
		}
	}
	s.addStamp(path, info)
	digest := s.digestIfNeeded(path, info)
	s.entries, s.stamps = append(s.entries, entry{path, info, digest}), append(s.stamps, digest...)
	weight := info.Size() + pathBytes
	s.bytes += weight
	if s.bytes >= maxSegmentBytes || int64(crc32.ChecksumIEEE([]byte(path))%segmentBytes) < weight {
		err = s.endSegment()
	}
	if err != nil || !info.IsDir() {
		return err
	}
	return s.visitChildren(path)
}

func (s *sender) visitChildren(dir string) error {
	names, err := sortedNames(s.Root, dir)
	if err != nil {
		return s.skip(dir, err)
	}
	for _, name := range names {
		hasJournal := slices.ContainsFunc(journalSuffixes, func(suffix string) bool {
			_, found := slices.BinarySearch(names, name+suffix)
			return found
		})
		if err := s.visit(dir+"/"+name, hasJournal); err != nil {
			return err
		}
	}
	return nil
}

func sortedNames(root *os.Root, path string) ([]string, error) {
	dir, err := root.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	names, err := dir.Readdirnames(0)
	slices.Sort(names)
	return names, err
}

// stamp changes with a file's content and attributes. No program can set the time of change, unlike that of modification.
func stamp(info fs.FileInfo) string {
	st := info.Sys().(*syscall.Stat_t)
	return fmt.Sprintln(st.Ino, st.Size, st.Mode, st.Mtim.Nano(), st.Ctim.Nano())
}

func isSettled(info fs.FileInfo) bool {
	return time.Since(time.Unix(info.Sys().(*syscall.Stat_t).Ctim.Unix())) >= settleTime
}

func (s *sender) addStamp(path string, info fs.FileInfo) {
	s.stamps = append(s.stamps, path+"\x00"+stamp(info)...)
	s.unstable = s.unstable || !isSettled(info)
}

func (s *sender) endSegment() error {
	defer func() { s.entries, s.bytes, s.stamps, s.unstable = nil, 0, nil, false }()
	id := fmt.Sprintf("%.16x", sha256.Sum256(append(s.stamps, s.Salt+idVersion...)))
	if _, known := slices.BinarySearch(s.Known, id); known {
		return s.out.frame(unchangedFrame, []byte(id))
	}
	for _, e := range s.entries {
		if err := s.sendEntry(e); err != nil {
			return fmt.Errorf("%q: %w", e.path, err)
		}
	}
	if err := s.archive.Flush(); err != nil {
		return err
	}
	if s.unstable {
		id = ""
	}
	return s.out.frame(endFrame, []byte(id))
}

func header(kind byte, path string, info fs.FileInfo) *tar.Header {
	st := info.Sys().(*syscall.Stat_t)
	return &tar.Header{
		Typeflag: kind, Name: path, Mode: int64(st.Mode & 0o7777), Uid: int(st.Uid), Gid: int(st.Gid),
		ModTime: info.ModTime(), Format: tar.FormatPAX,
	}
}

func (s *sender) sendEntry(e entry) (err error) {
	switch e.info.Mode().Type() {
	case fs.ModeDir:
		return s.archive.WriteHeader(header(tar.TypeDir, e.path, e.info))
	case fs.ModeSymlink:
		h := header(tar.TypeSymlink, e.path, e.info)
		if h.Linkname, err = s.Root.Readlink(e.path); err != nil {
			return s.skip(e.path, err)
		}
		return s.archive.WriteHeader(h)
	case 0:
		return s.sendFile(e.path, e.digest)
	}
	return nil
}

// open does not wait if a pipe has replaced the file.
func (s *sender) open(path string) (*os.File, error) {
	return s.Root.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
}

// sendFile sends a file again if it has changed meanwhile. The receiver keeps the last version.
// lastRead is the digest of an entry.
func (s *sender) sendFile(path string, lastRead []byte) error {
	file, err := s.open(path)
	if err != nil {
		return s.skip(path, err)
	}
	defer file.Close()
	onlyGrew := s.AcceptAppends
	for range readAttempts {
		before, err := file.Stat()
		if err != nil {
			return err
		}
		if writeBack(file) != nil {
			s.unstable = true
		}
		if hasDatabaseHeader(file) {
			return s.sendDatabase(path, file, before)
		}
		sent := sha256.New()
		content := io.TeeReader(io.NewSectionReader(file, 0, before.Size()), sent)
		if err := s.sendContent(path, before, content, before.Size()); err != nil {
			return err
		}
		after, err := file.Stat()
		isSameAsLastRead := lastRead == nil || bytes.Equal(lastRead, sent.Sum(nil))
		if err != nil || stamp(after) == stamp(before) && isSameAsLastRead {
			return err
		}
		s.unstable = true
		if lastRead != nil {
			lastRead = sent.Sum(nil)
		}
		onlyGrew = onlyGrew && after.Size() > before.Size() && bytes.Equal(s.digest(file, before.Size()), sent.Sum(nil))
	}
	if !onlyGrew {
		s.warnf("%q changed each time that it was read, so its copy may be inconsistent", path)
	}
	return nil
}

// digest returns the SHA-256 of the first bytes of a file, or nil if they cannot be read.
func (s *sender) digest(file *os.File, size int64) []byte {
	sum := sha256.New()
	if _, err := io.CopyBuffer(sum, io.NewSectionReader(file, 0, size), s.buffer); err != nil {
		return nil
	}
	return sum.Sum(nil)
}

func (s *sender) sendContent(path string, info fs.FileInfo, content io.Reader, size int64) error {
	h := header(tar.TypeReg, path, info)
	h.Size = size
	if err := s.archive.WriteHeader(h); err != nil {
		return err
	}
	_, err := io.CopyBuffer(s.archive, io.LimitReader(io.MultiReader(content, zeros{}), h.Size), s.buffer)
	return err
}

// zeros completes the entry of a file that has shrunk.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}
