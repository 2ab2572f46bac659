package layer

// The archive of an upper directory is a zstd stream of entries. It is the same with and without root. Tar would do,
// except that Go cannot write its sparse files.
//
// Neither the directory nor the archive is trusted. Both sides work relative to open directories, and follow no link.

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sys/unix"

	"yr/pkg/userns"
)

const (
	maxText   = 64 << 10 // of a name, a link's target or an attribute
	maxDepth  = 2048     // of directories
	maxWindow = 8 << 20
	// opaque is the archive's name for the attribute of a directory that hides the image's.
	opaque = "opaque"
	// hardLink is the mode of a further name for an earlier entry.
	hardLink  = 0
	openFlags = unix.O_NOFOLLOW | unix.O_NONBLOCK | unix.O_CLOEXEC
)

// header follows an entry's name. After it comes, depending on the mode:
//
//	a link        the target
//	a file        attributes, and extents with their data up to an empty extent
//	a directory   attributes, and entries up to an empty name
//
// Attributes are names and values up to an empty name. A text has its length in front.
type header struct {
	Mode, UID, GID             uint32 // the IDs are the container's
	Size, Seconds, Nanoseconds int64
}

type extent struct{ Offset, Length int64 }

func opaqueAttribute() string {
	if userns.Rootless() {
		return "user.overlay.opaque"
	}
	return "trusted.overlay.opaque"
}

func isUserAttribute(name string) bool {
	return strings.HasPrefix(name, "user.") && !strings.HasPrefix(name, "user.overlay.")
}

func openAt(dir *os.File, name string, flags int) (*os.File, error) {
	fd, err := unix.Openat(int(dir.Fd()), name, flags|openFlags, 0o600)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: name, Err: err}
	}
	return os.NewFile(uintptr(fd), name), nil
}

// eachExtent visits the parts of a file's first size bytes that are no holes.
func eachExtent(file *os.File, size int64, visit func(offset, length int64) error) error {
	for end := int64(0); end < size; {
		start, err := file.Seek(end, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) || start >= size {
			break
		}
		if err == nil {
			end, err = file.Seek(start, unix.SEEK_HOLE)
		}
		if err == nil && end > start {
			err = visit(start, min(end, size)-start)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

type exporter struct {
	out     *bufio.Writer     // keeps the first error
	linked  map[uint64]string // the first path of each inode with several names
	scratch []byte
}

func writeArchive(upper string, to io.Writer) error {
	top, err := os.Open(upper)
	if err != nil {
		return err
	}
	defer top.Close()
	compressed, err := zstd.NewWriter(to, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return err
	}
	// The wrapper hides the encoder's ReadFrom, which would end a block for each file.
	e := exporter{bufio.NewWriterSize(struct{ io.Writer }{compressed}, maxText), map[uint64]string{}, make([]byte, maxText)}
	if err := e.children(top, "", 0); err != nil {
		return err
	}
	return errors.Join(e.out.Flush(), compressed.Close())
}

func (e *exporter) put(v any) { _ = binary.Write(e.out, binary.LittleEndian, v) }

func (e *exporter) text(s string) {
	e.put(int64(len(s)))
	_, _ = e.out.WriteString(s)
}

func (e *exporter) children(dir *os.File, path string, depth int) error {
	if depth > maxDepth || len(path) > maxText-unix.NAME_MAX {
		return fmt.Errorf("the directories below /%.100s are nested too deeply; remove them", path)
	}
	names, err := dir.Readdirnames(0)
	slices.Sort(names) // the same files give the same archive on any disk, which keeps stored copies incremental
	for i := 0; i < len(names) && err == nil; i++ {
		err = e.entry(dir, path+names[i], depth)
	}
	e.text("")
	return err
}

func containerID(id uint32) uint32 { return max(id, userns.FirstID) - userns.FirstID }

func (e *exporter) entry(dir *os.File, path string, depth int) error {
	var info unix.Stat_t
	name := filepath.Base(path)
	if err := unix.Fstatat(int(dir.Fd()), name, &info, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return &os.PathError{Op: "stat", Path: path, Err: err}
	}
	kind := info.Mode & unix.S_IFMT
	e.text(name)
	if kind == unix.S_IFREG && info.Nlink > 1 {
		if first, seen := e.linked[info.Ino]; seen {
			e.put(header{Mode: hardLink})
			e.text(first)
			return nil
		}
		e.linked[info.Ino] = path
	}
	e.put(header{info.Mode, containerID(info.Uid), containerID(info.Gid), info.Size, info.Mtim.Sec, info.Mtim.Nsec})
	if kind == unix.S_IFLNK {
		n, err := unix.Readlinkat(int(dir.Fd()), name, e.scratch)
		e.text(string(e.scratch[:max(n, 0)]))
		return err
	}
	if kind != unix.S_IFREG && kind != unix.S_IFDIR {
		return nil
	}
	file, err := openAt(dir, name, unix.O_RDONLY)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := e.attributes(int(file.Fd())); err != nil {
		return err
	}
	if kind == unix.S_IFDIR {
		return e.children(file, path+"/", depth+1)
	}
	defer e.put(extent{})
	return eachExtent(file, info.Size, func(offset, length int64) error {
		e.put(extent{offset, length})
		_, err := io.CopyN(e.out, io.NewSectionReader(file, offset, length), length)
		return err
	})
}

func (e *exporter) attributes(fd int) error {
	n, err := unix.Flistxattr(fd, e.scratch)
	if err != nil && !errors.Is(err, unix.EOPNOTSUPP) {
		return err
	}
	for name := range strings.SplitSeq(string(e.scratch[:max(n, 0)]), "\x00") {
		stored := name
		if name == opaqueAttribute() {
			stored = opaque
		} else if !isUserAttribute(name) {
			continue
		}
		if n, err = unix.Fgetxattr(fd, name, e.scratch); err != nil {
			return err
		}
		e.text(stored)
		e.text(string(e.scratch[:n]))
	}
	e.text("")
	return nil
}

var errMalformed = errors.New("the archive is malformed")

type importer struct {
	in   *bufio.Reader
	root *os.Root
	ids  int64 // that a container has
	err  error // the first one; after it, all reads give zero values
}

func readArchive(upper string, from io.Reader) error {
	if err := os.Mkdir(upper, 0o700); err != nil {
		return err
	}
	root, err := os.OpenRoot(upper)
	if err != nil {
		return err
	}
	defer root.Close()
	top, err := root.Open(".")
	if err != nil {
		return err
	}
	defer top.Close()
	decoded, err := zstd.NewReader(from, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
	if err != nil {
		return err
	}
	defer decoded.Close()
	m := importer{in: bufio.NewReaderSize(decoded, maxText), root: root, ids: int64(userns.IDs()), err: top.Chmod(0o755)}
	m.children(top, "", 0)
	if m.err != nil {
		return m.err
	}
	if _, err := m.in.ReadByte(); !errors.Is(err, io.EOF) { // this verifies the checksum
		return errors.Join(errMalformed, err)
	}
	return nil
}

// ok records an error, and reports whether there has been none.
func (m *importer) ok(err error) bool {
	if m.err == nil {
		m.err = err
	}
	return m.err == nil
}

func (m *importer) get(into any) bool {
	return m.err == nil && m.ok(binary.Read(m.in, binary.LittleEndian, into))
}

func (m *importer) text() string {
	var length uint64
	if !m.get(&length) || length > maxText {
		m.ok(errMalformed)
		return ""
	}
	text := make([]byte, length)
	if !m.get(text) {
		return ""
	}
	return string(text)
}

func (m *importer) children(dir *os.File, path string, depth int) {
	for name := m.text(); name != ""; name = m.text() {
		var h header
		switch {
		case !m.get(&h), depth > maxDepth, strings.Contains(name, "/"):
			m.ok(errMalformed)
		case int64(max(h.UID, h.GID)) >= m.ids:
			m.ok(fmt.Errorf("/%s belongs to %d:%d, and containers on this node have only %d IDs", path+name, h.UID, h.GID, m.ids))
		case h.Mode == hardLink:
			m.ok(m.root.Link(m.text(), path+name))
		default:
			m.entry(dir, path, name, &h, depth)
		}
	}
}

// entry creates a file. That fails for any name that exists, including "." and "..".
func (m *importer) entry(dir *os.File, path, name string, h *header, depth int) {
	at, kind := int(dir.Fd()), h.Mode&unix.S_IFMT
	switch kind {
	case unix.S_IFLNK:
		m.ok(unix.Symlinkat(m.text(), at, name))
	case unix.S_IFDIR:
		if m.ok(unix.Mkdirat(at, name, 0o700)) {
			m.fill(dir, name, unix.O_DIRECTORY, func(child *os.File) { m.children(child, path+name+"/", depth+1) })
		}
	case unix.S_IFREG:
		m.fill(dir, name, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL, func(file *os.File) { m.extents(file, h.Size) })
	case unix.S_IFCHR, unix.S_IFIFO, unix.S_IFSOCK: // the character device 0 marks a deleted file of the image
		m.ok(unix.Mknodat(at, name, kind, 0))
	default:
		m.ok(errMalformed)
	}
	if m.err != nil {
		return
	}
	m.ok(unix.Fchownat(at, name, userns.FirstID+int(h.UID), userns.FirstID+int(h.GID), unix.AT_SYMLINK_NOFOLLOW))
	if kind != unix.S_IFLNK {
		m.ok(unix.Fchmodat(at, name, h.Mode&^unix.S_IFMT, 0))
	}
	modified := unix.Timespec{Sec: h.Seconds, Nsec: h.Nanoseconds}
	m.ok(unix.UtimesNanoAt(at, name, []unix.Timespec{modified, modified}, unix.AT_SYMLINK_NOFOLLOW))
}

// fill opens a file or a directory, and reads its attributes and its contents.
func (m *importer) fill(dir *os.File, name string, flags int, contents func(*os.File)) {
	file, err := openAt(dir, name, flags)
	if !m.ok(err) {
		return
	}
	defer file.Close()
	for attribute := m.text(); attribute != ""; attribute = m.text() {
		if attribute == opaque {
			attribute = opaqueAttribute()
		} else if !isUserAttribute(attribute) {
			m.ok(errMalformed)
			return
		}
		m.ok(unix.Fsetxattr(int(file.Fd()), attribute, []byte(m.text()), 0))
	}
	contents(file)
}

func (m *importer) extents(file *os.File, size int64) {
	for x := (extent{}); m.get(&x) && x.Length > 0; {
		_, err := io.CopyN(io.NewOffsetWriter(file, x.Offset), m.in, x.Length)
		m.ok(err)
	}
	m.ok(file.Truncate(size))
}
