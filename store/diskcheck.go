package store

import (
	"fmt"
	"os"
	"path/filepath"
)

// Check verifies that books and directory agree, in time proportional to the
// number of blobs.
func (d *Disk) Check() error {
	d.sweeping.Lock()
	defer d.sweeping.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	sum := DiskStats{Used: d.segments}
	onDisk := make(map[string]bool)
	reusable := uint64(0)
	for number, file := range d.files {
		onDisk[filepath.Base(d.path(number))] = file.created
		cost, counted := uint64(0), uint64(0)
		for index := range uint64(len(file.slots)) {
			if file.slots[index] > slotTaken {
				sum.Blobs++
			}
			if file.slots[index] != slotHole {
				start := max(counted, roundDown(index*file.slotSize, d.blockSize))
				counted = roundUp((index+1)*file.slotSize, d.blockSize)
				cost += counted - start
			}
		}
		if cost != file.cost {
			return fmt.Errorf("spill file %d counts for %d bytes, its slots take %d", number, file.cost, cost)
		}
		if known := file.inUse + len(file.freed) + len(file.holes); known != len(file.slots) {
			return fmt.Errorf("spill file %d has %d slots, and %d are in use or free", number, len(file.slots), known)
		}
		sum.Files++
		sum.Used += cost
		reusable += uint64(len(file.freed)) * file.slotSize
	}
	if reusable != d.reusable || d.stats.Live+reusable > sum.Used {
		return fmt.Errorf("counted %d freed and %d live bytes, have %d freed of %d", d.reusable, d.stats.Live, reusable, sum.Used)
	}
	sum.Capacity, sum.Live, sum.Written, sum.Read = d.stats.Capacity, d.stats.Live, d.stats.Written, d.stats.Read
	if sum != d.stats {
		return fmt.Errorf("counted %+v, have %+v", d.stats, sum)
	}
	return d.checkDir(onDisk)
}

// checkDir compares the directory with the files that there should be: true if for sure.
func (d *Disk) checkDir(want map[string]bool) error {
	entries, err := os.ReadDir(d.opt.Dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		_, known := want[e.Name()]
		if _, ours := fileNumber(e.Name()); ours && !known {
			return fmt.Errorf("spill file %s is in no book", e.Name())
		}
		delete(want, e.Name())
	}
	for name, made := range want {
		if made {
			return fmt.Errorf("spill file %s is gone", name)
		}
	}
	return nil
}
