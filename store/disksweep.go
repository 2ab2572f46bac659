package store

// The sweeper gives back what spilled objects leave behind: blocks of files that
// hold others still, and whole files.

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// reuseFor is how long freed slots keep their blocks, unless records of another size need the space.
const reuseFor = 500 * time.Millisecond

func (d *Disk) run(ctx context.Context) {
	var later <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.kick:
			for d.unlinkOne() {
			}
			if later == nil {
				later = time.After(reuseFor)
			}
		case <-later:
			later = nil
			d.mu.Lock()
			d.sweepDue = false
			d.mu.Unlock()
			for ctx.Err() == nil && d.sweepOne() {
			}
		}
	}
}

// sweepOne gives back an empty file or a freed slot, and reports whether there was one.
func (d *Disk) sweepOne() bool { return d.unlinkOne() || d.punchOne() }

func (d *Disk) unlinkOne() bool {
	d.sweeping.Lock()
	defer d.sweeping.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.waste) == 0 {
		return false
	}
	file := pop(&d.waste)
	reader := d.takeReader(file.number)
	d.mu.Unlock()
	_ = reader.Close() // it may be nil
	if err := os.Remove(d.path(file.number)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.opt.Log.Warn().Err(err).Msg("a spill file is not removed")
	}
	d.mu.Lock()
	delete(d.files, file.number)
	d.reusable -= uint64(len(file.freed)) * file.slotSize
	d.stats.Used -= file.cost
	d.stats.Files--
	return true
}

func (d *Disk) punchOne() bool {
	d.sweeping.Lock()
	defer d.sweeping.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	file := d.fileToPunch()
	if file == nil {
		return false
	}
	index := pop(&file.freed)
	start, end := file.ownBlocks(index, d.blockSize)
	from, to := index*file.slotSize, (index+1)*file.slotSize // this erases the head even in a shared block
	if start < end {
		from, to = min(from, start), max(to, end)
	}
	d.mu.Unlock()
	f, err := os.OpenFile(d.path(file.number), os.O_RDWR, 0)
	if err == nil {
		err = punch(f, from, to-from)
		_ = f.Close()
	}
	d.mu.Lock()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.punches = !errors.Is(err, unix.EOPNOTSUPP)
		d.opt.Log.Warn().Err(err).Str("dir", d.opt.Dir).Msg("the space of a spilled object is not given back before that of its file")
		file.freed = append(file.freed, index)
		return false
	}
	file.slots[index], file.holes = slotHole, append(file.holes, index)
	file.cost -= end - start
	d.stats.Used -= end - start
	d.reusable -= file.slotSize
	return true
}

func (d *Disk) fileToPunch() *spillFile {
	if d.punches && d.reusable > 0 {
		for _, file := range d.files {
			if len(file.freed) > 0 {
				return file
			}
		}
	}
	return nil
}
