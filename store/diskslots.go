package store

// The allocator of the disk. A file is an array of equal slots, and each slot has one record. A freed slot keeps its
// blocks for the next record of its size, because overwriting costs much less than punching and allocating.
// Everything here runs under Disk.mu, and makes no system call.

import (
	"math/bits"
	"slices"
)

// slotClass numbers the sizes of slots. It is the upper part of a file's number, so a file's name gives its layout.
type slotClass uint32

const (
	// ownFile is the class of a file with a single record of any size.
	ownFile slotClass = 0
	// classShift is the position of the class in a file's number.
	classShift = 23
	// classSteps is the number of sizes for each doubling, so at most a sixteenth of a slot is unused.
	classSteps = 16
	// minPayload is what the smallest slot holds besides the first Granule of its head.
	minPayload = 512
)

// classOf returns the class of the smallest slots for a record. A blob whose size is a power of two fits exactly.
func classOf(span uint64) slotClass {
	last := max(span-Granule, minPayload) - 1
	shift := bits.Len64(last / (2 * classSteps))
	return slotClass(shift*classSteps) + slotClass(last>>shift) - classSteps //nolint:gosec // both are small
}

func (c slotClass) size() uint64 { return uint64(c%classSteps+classSteps+1)<<(c/classSteps) + Granule }

// The states of a slot. Any higher number is the serial of the blob in it.
const (
	slotHole  = 0 // it has no blocks of its own
	slotTaken = 1 // it has blocks and no blob: it is being written, or was freed
)

// spillFile is a file of one large blob, or of many.
type spillFile struct {
	number   uint32
	slotSize uint64
	slots    []uint32 // states
	freed    []uint64 // indexes of the free slots that have blocks
	holes    []uint64 // indexes of the other free slots
	inUse    int      // slots with a blob or a writer
	cost     uint64   // what it counts for in Used
	created  bool     // it is known to be in the directory
}

func (f *spillFile) class() slotClass { return slotClass(f.number >> classShift) }

// ownBlocks returns the blocks of a slot that no other slot needs, as offsets.
func (f *spillFile) ownBlocks(index, blockSize uint64) (start, end uint64) {
	isShared := func(block uint64) bool {
		for i := block / f.slotSize; i*f.slotSize < block+blockSize && i < uint64(len(f.slots)); i++ {
			if i != index && f.slots[i] != slotHole {
				return true
			}
		}
		return false
	}
	start, end = roundDown(index*f.slotSize, blockSize), roundUp((index+1)*f.slotSize, blockSize)
	if isShared(start) {
		start += blockSize
	}
	if start < end && isShared(end-blockSize) {
		end -= blockSize
	}
	return start, end
}

// slotFor returns the class and the size of the slot for a record.
func (d *Disk) slotFor(span uint64) (slotClass, uint64) {
	if span >= d.opt.FileSize/4 {
		return ownFile, span
	}
	class := classOf(span)
	return class, class.size()
}

// reuseSlot takes a freed slot for a writer. The file is nil if there is none.
func (d *Disk) reuseSlot(class slotClass) (*spillFile, uint64) {
	for _, file := range d.classes[class] {
		if len(file.freed) > 0 {
			d.reusable -= file.slotSize
			file.inUse++
			return file, pop(&file.freed)
		}
	}
	return nil, 0
}

// newSlot takes a slot without blocks for a writer. The caller also holds d.sweeping, because the slot may share a
// block with one that is being punched.
func (d *Disk) newSlot(class slotClass, size uint64) (file *spillFile, index uint64) {
	hasRoom := func(f *spillFile) bool { return len(f.holes) > 0 || uint64(len(f.slots)+1)*size <= d.opt.FileSize }
	if i := slices.IndexFunc(d.classes[class], hasRoom); i >= 0 {
		file = d.classes[class][i]
	} else {
		file = d.addFile(d.unusedNumber(class), size)
	}
	if len(file.holes) > 0 {
		index = pop(&file.holes)
	} else {
		index, file.slots = uint64(len(file.slots)), append(file.slots, slotHole)
	}
	d.occupy(file, index)
	return file, index
}

func (d *Disk) unusedNumber(class slotClass) uint32 {
	for {
		d.last = d.last%(1<<classShift-1) + 1
		if number := uint32(class)<<classShift | d.last; d.files[number] == nil {
			return number
		}
	}
}

func (d *Disk) addFile(number uint32, slotSize uint64) *spillFile {
	file := &spillFile{number: number, slotSize: slotSize}
	d.files[number] = file
	if class := file.class(); class != ownFile {
		d.classes[class] = append(d.classes[class], file)
	}
	d.stats.Files++
	return file
}

// occupy charges the blocks of a slot that was a hole.
func (d *Disk) occupy(file *spillFile, index uint64) {
	start, end := file.ownBlocks(index, d.blockSize)
	file.slots[index] = slotTaken
	file.inUse++
	file.cost += end - start
	d.stats.Used += end - start
}

// commit makes the record in a slot a live blob.
func (d *Disk) commit(file *spillFile, index uint64, r *record) Spot {
	d.serial = max(d.serial+1, slotTaken+1)
	file.slots[index], file.created = d.serial, true
	d.stats.Blobs++
	d.stats.Live += r.length
	offset := uint32(index*file.slotSize + r.headLen()) //nolint:gosec // a file of several slots has at most 1 GiB
	return Spot{File: file.number, Offset: offset, Sum: r.sum, Serial: d.serial, Length: r.length}
}

// slotOf finds a live blob. The file is nil if the blob was deleted, even if its slot is in use again.
func (d *Disk) slotOf(spot Spot) (*spillFile, uint64) {
	if file := d.files[spot.File]; file != nil && spot.Serial > slotTaken {
		index := uint64(spot.Offset) / file.slotSize
		if index < uint64(len(file.slots)) && file.slots[index] == spot.Serial {
			return file, index
		}
	}
	return nil, 0
}

// freeSlot ends the use of a slot.
func (d *Disk) freeSlot(file *spillFile, index uint64) {
	file.slots[index] = slotTaken
	file.freed = append(file.freed, index)
	if !d.sweepDue {
		d.sweepDue = true
		signal(d.kick)
	}
	d.reusable += file.slotSize
	d.releaseFile(file)
}

// releaseFile ends one use of a file, and leaves the file to the sweeper after the last.
func (d *Disk) releaseFile(file *spillFile) {
	file.inUse--
	if file.inUse > 0 {
		return
	}
	d.classes[file.class()] = slices.DeleteFunc(d.classes[file.class()], func(f *spillFile) bool { return f == file })
	d.waste = append(d.waste, file)
	signal(d.kick)
}

func pop[T any](list *[]T) T {
	last := (*list)[len(*list)-1]
	*list = (*list)[:len(*list)-1]
	return last
}
