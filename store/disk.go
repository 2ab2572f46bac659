package store

// Blobs that moved out of memory, in files. This is room, not durability: nothing
// is synced, and a machine that goes down takes it along. A daemon that was
// restarted finds its blobs again (diskscan.go).
//
// Put and Get are called by goroutines that may wait for the disk; everything else
// returns in microseconds. What takes longer is done by the sweeper, one goroutine,
// owned by Open and Close.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"os"
	"path/filepath"
	"sync"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"yr/pkg/yr"
)

// DiskOptions configure a Disk. Only Dir is needed.
type DiskOptions struct {
	// Dir is made if it is not there. One Disk uses it, and nobody else does.
	Dir string
	// Capacity bounds the space taken, in bytes. 0: what leaves a twentieth of the
	// file system free.
	Capacity uint64
	// KeepFree leaves that twentieth free with a Capacity too, but no more than maxKeptFree.
	KeepFree bool
	// Reserve is a number of bytes that stay free on the file system in any case.
	Reserve uint64
	// FileSize is where a file of small blobs ends. 0: DefaultFileSize.
	FileSize uint64

	Log zerolog.Logger
}

const (
	// spareShare of the room is left by Put for Swap: without it, nothing that is on
	// a full disk could be exchanged for something in a full memory.
	spareShare = 16
	// DefaultFileSize keeps the number of files small, and each quick to walk.
	DefaultFileSize = 200 * mib
	// diskPiece is read or written at a time: it stays in the processor's cache.
	diskPiece = 256 * kib
)

// ErrCorrupt is inside the error of a Get whose bytes are not those that were put.
var ErrCorrupt = errors.New("the bytes on disk are not those that were written")

// Spot is where a blob lies on this node's [Disk]; the zero Spot is nowhere.
type Spot struct {
	File   uint32 // from 1
	Offset uint32 // of the bytes
	Sum    uint32 // CRC-32C of the bytes
	Serial uint32 // distinguishes the blobs that use one slot in turn
	Length uint64
}

// DiskStats are sizes in bytes.
type DiskStats struct {
	Capacity uint64 // 0: as the file system allows
	Used     uint64 // blocks taken, freed ones too until they are given back
	Live     uint64 // bytes of blobs
	Blobs    int
	Files    int
	Written  uint64 // since Open
	Read     uint64
}

// Disk is the spill directory of one node. Safe for concurrent use.
type Disk struct {
	opt       DiskOptions
	lock      *os.File // the directory, locked
	blockSize uint64   // the unit in which the file system takes and frees space

	sweeping sync.Mutex // held while one piece of waste is given back; taken before mu

	mu      sync.Mutex
	files   map[uint32]*spillFile
	classes map[slotClass][]*spillFile // the files that take further blobs
	last    uint32                     // the last file number given
	stats   DiskStats
	punches bool                // the file system gives back parts of files
	found   map[yr.ID]foundBlob // of an earlier daemon, until EndRecovery
	pinned  map[Spot]*openBlob
	readers map[uint32]*os.File // open files for TryGet, by number
	waste   []*spillFile        // empty files
	closed  bool

	segments uint64     // bytes of the files that are segments of the store; they count in Used
	serial   uint32     // of the last blob
	reusable uint64     // bytes of the freed slots that count in Used
	sweepDue bool       // the sweeper knows that there are such slots
	space    fileSystem // as it was last measured

	kick    chan struct{}
	stop    context.CancelFunc
	sweeper sync.WaitGroup
}

// fileSystem is a measurement of the disk, in bytes.
type fileSystem struct {
	available uint64 // what is free, and what the Disk uses
	keepFree  uint64
}

// NewDisk returns a Disk that does nothing until Open.
func NewDisk(opt DiskOptions) *Disk {
	if opt.FileSize == 0 {
		opt.FileSize = DefaultFileSize
	}
	opt.FileSize = min(max(opt.FileSize, mib), gib)
	return &Disk{
		opt:     opt,
		files:   make(map[uint32]*spillFile),
		classes: make(map[slotClass][]*spillFile),
		found:   make(map[yr.ID]foundBlob),
		pinned:  make(map[Spot]*openBlob),
		readers: make(map[uint32]*os.File),
		punches: true,
		kick:    make(chan struct{}, 1),
	}
}

// Open takes the directory, and finds what an earlier daemon left in it.
func (d *Disk) Open(context.Context) error {
	op := "open spill directory " + d.opt.Dir
	if err := os.MkdirAll(d.opt.Dir, 0o700); err != nil {
		return yr.Wrap(op, yr.DiskFailed, err)
	}
	dir, err := os.Open(d.opt.Dir)
	if err != nil {
		return yr.Wrap(op, yr.DiskFailed, err)
	}
	if err := unix.Flock(int(dir.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		_ = dir.Close()
		return yr.E(op, yr.AlreadyRunning, "another daemon spills there")
	}
	d.lock, d.blockSize = dir, blockSizeOf(dir)
	d.stats.Capacity = d.opt.Capacity
	if err := errors.Join(d.scan(), d.measure()); err != nil {
		_ = dir.Close()
		return yr.Wrap(op, yr.DiskFailed, err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	d.stop = cancel
	d.sweeper.Go(func() { d.run(ctx) })
	return nil
}

// Close gives back what is due and leaves the files to the next daemon. What is
// deleted afterwards stays on disk; everything else fails.
func (d *Disk) Close(context.Context) error {
	d.mu.Lock()
	opened := d.stop != nil && !d.closed
	d.closed = true
	for number := range d.readers {
		_ = d.takeReader(number).Close()
	}
	d.mu.Unlock()
	if !opened {
		return nil
	}
	d.stop()
	d.sweeper.Wait()
	for d.sweepOne() {
	}
	// Closing alone would leave it locked while a child process is between fork and exec.
	return errors.Join(unix.Flock(int(d.lock.Fd()), unix.LOCK_UN), d.lock.Close())
}

// Put writes a blob. inside are the objects that its value refers to: what a
// restarted daemon has to know besides the bytes. The error has code DiskFull or
// DiskFailed; then nothing is kept.
func (d *Disk) Put(ctx context.Context, id yr.ID, inside []yr.ID, from *io.SectionReader) (Spot, error) {
	return d.put(ctx, id, inside, from, false)
}

// Swap is Put for a blob that makes room in memory for another one, which comes from
// here: it may use the last room that there is. The other one is to be deleted when
// the disk is Tight.
func (d *Disk) Swap(ctx context.Context, id yr.ID, inside []yr.ID, from *io.SectionReader) (Spot, error) {
	return d.put(ctx, id, inside, from, true)
}

// Tight reports whether the last room is in use: Put fails until something is deleted.
func (d *Disk) Tight() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return less(d.stats.Used, d.reusable) > d.limit(false)
}

// Shortfall returns how many bytes of blobs must be deleted before blobs of size bytes fit. swap: they are for Swap.
func (d *Disk) Shortfall(size uint64, swap bool) uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return less(less(d.stats.Used, d.reusable)+size+size/classSteps+2*d.blockSize, d.limit(swap))
}

func (d *Disk) put(ctx context.Context, id yr.ID, inside []yr.ID, from *io.SectionReader, last bool) (Spot, error) {
	op := "spill object " + id.String()
	r := record{state: recordOpen, id: id, inside: inside, length: uint64(from.Size())} //nolint:gosec // never negative
	if r.length == 0 || len(inside) > maxInside {
		return Spot{}, yr.E(op, yr.ParamInvalid, "it has %d bytes and %d references", r.length, len(inside))
	}
	file, index, err := d.allocate(op, r.span(), last)
	if err != nil {
		return Spot{}, err
	}
	err = d.write(ctx, file, index, &r, from)
	d.mu.Lock()
	defer d.mu.Unlock()
	if err != nil {
		d.freeSlot(file, index)
		return Spot{}, diskError(op, err)
	}
	d.stats.Written += r.length
	return d.commit(file, index, &r), nil
}

// allocate finds a slot for a record of this span. last: it may use the spare room.
func (d *Disk) allocate(op string, span uint64, last bool) (file *spillFile, index uint64, err error) {
	class, size := d.slotFor(span)
	if err := d.measure(); err != nil {
		return nil, 0, yr.Wrap(op, yr.DiskFailed, err)
	}
	d.mu.Lock()
	err = d.checkRoom(op, less(d.stats.Used, d.reusable), size, last)
	if err == nil {
		file, index = d.reuseSlot(class)
	}
	d.mu.Unlock()
	if err != nil || file != nil {
		return file, index, err
	}
	for swept := true; ; swept = d.sweepOne() { // the sweeper may have been faster, so one attempt follows the last
		d.sweeping.Lock()
		d.mu.Lock()
		if err = d.checkRoom(op, d.stats.Used, roundUp(size, d.blockSize)+d.blockSize, last); err == nil {
			file, index = d.newSlot(class, size)
		}
		d.mu.Unlock()
		d.sweeping.Unlock()
		if err == nil || !swept {
			return file, index, err
		}
	}
}

// maxKeptFree lets a node spill to a large disk that is 95 % full, which still has plenty of space.
const maxKeptFree = 2 << 30

// keptFree returns how many bytes of a file system of this size are left to others.
func (o *DiskOptions) keptFree(total uint64) uint64 {
	switch {
	case o.Capacity == 0:
		return max(o.Reserve, total/20)
	case o.KeepFree:
		return max(o.Reserve, min(total/20, maxKeptFree))
	}
	return o.Reserve
}

// blockSizeOf returns a size between 4 KiB and a page. Network file systems report their much larger unit of transfer.
func blockSizeOf(dir *os.File) uint64 {
	var fs unix.Statfs_t
	_ = unix.Fstatfs(int(dir.Fd()), &fs)                            // measure reports a failure
	return uint64(min(max(int(fs.Bsize), 4*kib), os.Getpagesize())) //nolint:gosec // positive
}

// measure asks the file system for its space, without the lock.
func (d *Disk) measure() error {
	var fs unix.Statfs_t
	if err := unix.Fstatfs(int(d.lock.Fd()), &fs); err != nil {
		return os.NewSyscallError("fstatfs", err)
	}
	block := uint64(fs.Bsize) //nolint:gosec // positive
	keep := d.opt.keptFree(fs.Blocks * block)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.space = fileSystem{available: min(fs.Bavail, fs.Bfree)*block + d.stats.Used, keepFree: keep}
	return nil
}

// checkRoom fails unless size more bytes fit beside the used ones.
func (d *Disk) checkRoom(op string, used, size uint64, last bool) error {
	switch limit := d.limit(last); {
	case d.closed:
		return yr.E(op, yr.Finalized, "the disk is closed")
	case used+size+d.keepFree(last) > d.space.available:
		return yr.E(op, yr.DiskFull, "the file system of %s has %s free, and it needs %s",
			d.opt.Dir, bytes(less(d.space.available, used)), bytes(size+d.keepFree(last)))
	case used+size > limit:
		return yr.E(op, yr.DiskFull, "%s of %s for spilled objects are taken, and it needs %s", bytes(used), bytes(limit), bytes(size))
	}
	return nil
}

func (d *Disk) keepFree(last bool) uint64 {
	if last {
		return d.space.keepFree
	}
	return d.space.keepFree + d.space.keepFree/spareShare
}

// limit is how many bytes may be used, by the configured capacity and by the file system.
func (d *Disk) limit(last bool) uint64 {
	capacity := cmp.Or(d.opt.Capacity, math.MaxUint64)
	if !last {
		capacity -= capacity / spareShare
	}
	return min(capacity, less(d.space.available, d.keepFree(last)))
}

// open is os.OpenFile without the five system calls that try to make a file pollable.
func (d *Disk) open(number uint32, flags int) (*os.File, error) {
	for path := d.path(number); ; {
		fd, err := unix.Open(path, flags|unix.O_CLOEXEC, 0o600)
		if err == nil {
			return os.NewFile(uintptr(fd), path), nil
		}
		if !errors.Is(err, unix.EINTR) {
			return nil, &os.PathError{Op: "open", Path: path, Err: err}
		}
	}
}

// write writes a record, and makes it whole at the end.
func (d *Disk) write(ctx context.Context, file *spillFile, index uint64, r *record, from *io.SectionReader) error {
	f, err := d.open(file.number, unix.O_WRONLY|unix.O_CREAT)
	if err != nil {
		return err
	}
	defer f.Close()
	buf := pieces.Get().(*[diskPiece]byte) //nolint:forcetypeassert // nothing else is put there
	defer pieces.Put(buf)
	start := int64(index * file.slotSize) //nolint:gosec // below FileSize
	piece := r.append(buf[:0])            // the head is written with the first bytes
	for at, left := start, from.Size(); left > 0; piece = buf[:0] {
		if err := ctx.Err(); err != nil {
			return err
		}
		data := piece[len(piece):min(int64(len(piece))+left, int64(cap(piece)))]
		if _, err := io.ReadFull(from, data); err != nil {
			return err
		}
		r.sum = crc32.Update(r.sum, castagnoli, data)
		written, err := f.WriteAt(piece[:len(piece)+len(data)], at)
		if err != nil {
			return err
		}
		at, left = at+int64(written), left-int64(len(data))
	}
	r.state = recordWhole
	_, err = f.WriteAt(r.append(buf[:0]), start)
	return err
}

var pieces = sync.Pool{New: func() any { return new([diskPiece]byte) }}

// Get reads a blob into dst, which has its length. What is not exactly what was put
// is an error: code DiskFailed, with ErrCorrupt inside if the bytes differ.
func (d *Disk) Get(ctx context.Context, spot Spot, dst []byte) error {
	if uint64(len(dst)) != spot.Length {
		return yr.E(d.readOp(spot), yr.ParamInvalid, "there is room for %d bytes", len(dst))
	}
	f, err := d.open(spot.File, unix.O_RDONLY)
	if errors.Is(err, unix.EMFILE) || errors.Is(err, unix.ENFILE) {
		return yr.Wrap(d.readOp(spot), yr.Internal, err) // the blob is intact
	}
	if err != nil {
		return yr.Wrap(d.readOp(spot), yr.DiskFailed, err)
	}
	defer d.keepReader(spot, f)
	return d.read(ctx, f, spot, func(at, length uint64) []byte { return dst[at : at+length] })
}

func (d *Disk) readOp(spot Spot) string {
	return fmt.Sprintf("read spilled blob of %d bytes at %d in %s", spot.Length, spot.Offset, d.path(spot.File))
}

// read verifies a blob while it reads each piece into the buffer that into returns.
func (d *Disk) read(ctx context.Context, f *os.File, spot Spot, into func(at, length uint64) []byte) error {
	sum := uint32(0)
	for at := uint64(0); at < spot.Length; at += diskPiece {
		if err := ctx.Err(); err != nil {
			return diskError(d.readOp(spot), err)
		}
		piece := into(at, min(spot.Length-at, diskPiece))
		if _, err := f.ReadAt(piece, int64(spot.Offset)+int64(at)); err != nil {
			if errors.Is(err, io.EOF) {
				err = fmt.Errorf("the file is too short: %w", ErrCorrupt)
			}
			return yr.Wrap(d.readOp(spot), yr.DiskFailed, err)
		}
		sum = crc32.Update(sum, castagnoli, piece)
	}
	if sum != spot.Sum {
		return yr.Wrap(d.readOp(spot), yr.DiskFailed, fmt.Errorf("sum %08x, want %08x: %w", sum, spot.Sum, ErrCorrupt))
	}
	d.mu.Lock()
	d.stats.Read += spot.Length
	d.mu.Unlock()
	return nil
}

// Delete gives a blob's space back, soon. Nobody reads it any more.
func (d *Disk) Delete(spot Spot) {
	d.mu.Lock()
	defer d.mu.Unlock()
	file, index := d.slotOf(spot)
	if file == nil || d.closed {
		return
	}
	if blob := d.pinned[spot]; blob != nil {
		blob.deleted = true
		return
	}
	d.stats.Blobs--
	d.stats.Live -= spot.Length
	d.freeSlot(file, index)
}

// Limit is how many bytes the blobs may take at present.
func (d *Disk) Limit() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.limit(true)
}

// Dir is the directory. Other files in it are left alone.
func (d *Disk) Dir() string { return d.opt.Dir }

// Stats shows the disk.
func (d *Disk) Stats() DiskStats {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stats
}

const spillPrefix = "spill-"

func (d *Disk) path(number uint32) string {
	return filepath.Join(d.opt.Dir, fmt.Sprintf("%s%08x", spillPrefix, number))
}

// diskError gives an error of the file system its code.
func diskError(op string, err error) error {
	code := yr.DiskFailed
	switch {
	case errors.Is(err, context.Canceled):
		code = yr.Finalized
	case errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) || errors.Is(err, unix.EFBIG):
		code = yr.DiskFull
	}
	return yr.Wrap(op, code, err)
}
