package config

import "path/filepath"

// Spill says whether and where objects that memory has no room for are kept on disk.
type Spill struct {
	On       bool
	Objects  bool   // without On, the objects of programs are still spilled, but not the values of keys
	Persist  bool   // the last node saves its keys there when it stops; implies On
	Dir      string // absolute; empty: in the data directory
	Limit    uint64 // bytes; 0: as much as leaves a twentieth of the file system free
	FileSize uint64 // bytes

	// SharedDir and SharedLimit replace Dir and Limit if that directory is usable.
	SharedDir   string
	SharedLimit uint64
}

// spill reads values.ds_worker.spill and the arguments of ds_worker that the data
// system knows: a directory alone switches it on as well.
func (r *reader) spill() Spill {
	s := Spill{
		On:       r.truth("values", "ds_worker", "spill"),
		Objects:  r.truth("values", "ds_worker", "spill_objects"),
		Persist:  r.truth("values", "ds_worker", "spill_persist"),
		Dir:      r.text("ds_worker", "args", "spill_directory"),
		Limit:    uint64(r.atLeast(0, "ds_worker", "args", "spill_size_limit")),
		FileSize: uint64(r.atLeast(1, "ds_worker", "args", "spill_file_max_size_mb")) << 20,
	}
	s.On = s.On || s.Persist || s.Dir != ""
	if s.Dir != "" && !filepath.IsAbs(s.Dir) {
		r.fail(wrong([]string{"ds_worker", "args", "spill_directory"}, s.Dir, "an absolute path"))
	}
	dir, size := r.text("ds_worker", "args", "shared_disk_directory"), r.atLeast(0, "ds_worker", "args", "shared_disk_size_mb")
	if dir != "" && size > 0 && !s.On { // a node has one disk tier, which then takes only the values of CacheType.DISK
		s.SharedDir, s.SharedLimit = dir, uint64(size)<<20
	}
	return s
}
