package config

import (
	"path/filepath"
	"time"
)

// Backups says where and how often the leading master takes backups. Without Dir and Bucket it takes none.
type Backups struct {
	Dir      string // absolute
	Bucket   Bucket
	Interval time.Duration
	Keep     int
}

const (
	maxBackupSeconds = 366 * 86400
	maxBackups       = 100_000
)

func (r *reader) backups() Backups {
	b := Backups{
		Dir: r.text("values", "backup", "dir"), Bucket: r.bucket("values", "backup"),
		Interval: time.Duration(min(r.atLeast(1, "values", "backup", "interval_seconds"), maxBackupSeconds)) * time.Second,
		Keep:     int(min(r.atLeast(1, "values", "backup", "keep"), maxBackups)),
	}
	switch {
	case b.Dir != "" && !filepath.IsAbs(b.Dir):
		r.fail(wrong([]string{"values", "backup", "dir"}, b.Dir, "an absolute path"))
	case b.Dir != "" && b.Bucket.Name != "":
		r.fail(wrong([]string{"values", "backup", "dir"}, b.Dir, "nothing, or no obs_bucket"))
	case (b.Bucket.Name == "") != (b.Bucket.Endpoint == ""):
		r.fail(wrong([]string{"values", "backup", "obs_bucket"}, b.Bucket.Name, "obs_bucket and obs_endpoint together"))
	}
	return b
}
