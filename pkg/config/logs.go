package config

import (
	"math"
	"time"
)

// WorkerLogs limits the log files of workers.
type WorkerLogs struct {
	FileBytes int64 // the size at which a file is rotated; 0 disables rotation
	Files     int   // of each stream of a worker

	// These fields apply to the logs of workers that have ended.
	CleanEvery time.Duration // 0: they are never removed
	MaxAge     time.Duration
	MaxFiles   int   // 0: any number
	MaxBytes   int64 // 0: any size
}

// workerLogs reads openYuanrong's settings. Released versions ignored these keys,
// so an invalid value causes only a warning, and the default applies.
func (r *reader) workerLogs() WorkerLogs {
	number := func(component, name string, otherwise int64) int64 {
		n, err := r.c.number(component, "args", name)
		if err != nil || n < 0 || n > 1<<31 {
			r.warn("%s.args.%s is no number from 0 to 2147483648, so %d counts", component, name, otherwise)
			return otherwise
		}
		return int64(math.Ceil(n))
	}
	l := WorkerLogs{
		FileBytes:  number("function_agent", "runtime_max_log_size", 40) << 20,
		Files:      int(max(1, number("function_agent", "runtime_max_log_file_num", 20))),
		CleanEvery: time.Duration(max(1, number("function_proxy", "log_expiration_cleanup_interval", 60))) * time.Second,
		MaxAge:     time.Duration(number("function_proxy", "log_expiration_time_threshold", 604800)) * time.Second,
		MaxFiles:   int(number("function_proxy", "log_expiration_max_file_count", 10000)),
		MaxBytes:   number("function_proxy", "log_expiration_max_size_mb", 2048) << 20,
	}
	if isOff(r.text("function_proxy", "args", "log_expiration_enable")) {
		l.CleanEvery = 0
	}
	return l
}
