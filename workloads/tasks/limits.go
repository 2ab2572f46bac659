package tasks

import (
	"unicode/utf8"

	"yr/pkg/edition"
)

// Limits. Sizes are in bytes, and names in characters.
const (
	MaxProjectName = 64
	MaxName        = 1024 // of a function, a key, a group and an event
	MaxConcurrency = 1000
	MaxRetries     = 100 // also limits Policy.Crashes
	MaxAttempts    = 500 // beyond this, a manual retry is rejected
	MaxPriority    = 100 // in absolute value
	MaxSeconds     = 10 * 365 * 86400

	MaxBatch        = 250       // invocations in one start request
	MaxBatchBytes   = 256 << 10 // all inputs of a request that has several
	MaxInput        = 1 << 20   // larger inputs must be stored values
	MaxValue        = 60 << 20  // of a stored value, and of code
	MaxOutput       = 8 << 20   // of a result, of progress, and of a step's result
	MaxError        = 64 << 10
	MaxStep         = 64 << 10 // of a step's description
	MaxRate         = 1_000_000
	MaxPreview      = 1200 // of the readable form of arguments, a result, an event or a warning
	MaxWarnings     = 20
	MaxPending      = 100 // events that a View shows
	MaxUndoFailures = 10  // then the task ends with steps that were not undone
	MaxMoves        = 100 // invocations of one request

	MaxScheduleInput = 16 << 10
	MaxSchedules     = 20_000   // of a project
	MaxScheduleBytes = 32 << 20 // of all schedules of a project, which a release writes in one transaction

	DefaultRetention Seconds = 7 * 86400
)

// CheckName rejects a name that is empty, too long or not UTF-8.
func CheckName(of, name string, limit int) error {
	if name == "" || !utf8.ValidString(name) || utf8.RuneCountInString(name) > limit {
		return Invalid("%s %.80q: give 1 to %d characters", of, name, limit)
	}
	return nil
}

// CheckRange rejects a number outside [minimum, limit].
func CheckRange[N int | float64](name string, n N, minimum, limit int) error {
	if n >= N(minimum) && n <= N(limit) {
		return nil
	}
	return Invalid("%s is %v; give %d to %d", name, n, minimum, limit)
}

// CheckSchedules rejects a project's schedules if they are too many, or if the sum of their sizes is too large.
func CheckSchedules(count, size int) error {
	if count <= MaxSchedules && size <= MaxScheduleBytes {
		return nil
	}
	return Invalid("the project would have %d schedules of %d bytes, and at most %d of %d bytes together are possible; "+
		"let one schedule start several tasks, or divide the project", count, size, MaxSchedules, MaxScheduleBytes)
}

func checkRate(rate float64) error {
	if rate == 0 || rate >= 1.0/(365*86400) && rate <= MaxRate {
		return nil
	}
	return Invalid("group_rate is %v; give starts a second, from one a year to %d", rate, MaxRate)
}

// Check validates a function's names, policy and resources.
func (f *Function) Check() error {
	if _, err := edition.Parse(string(f.Edition())); err != nil {
		return err
	}
	p := &f.Policy
	for _, err := range []error{
		CheckName("project", f.Project, MaxProjectName), CheckName("function", f.Name, MaxName),
		CheckRange("concurrency", p.Concurrency, 1, MaxConcurrency), p.checkWorkerConcurrency(),
		CheckRange("group_concurrency", p.GroupConcurrency, 0, MaxConcurrency), checkRate(p.GroupRate),
		CheckRange("retries", p.Retries, 0, MaxRetries), CheckRange("crashes", p.Crashes, 0, MaxRetries),
		CheckRange("backoff", p.Backoff, 0, MaxSeconds), CheckRange("max_backoff", p.MaxBackoff, 0, MaxSeconds),
		CheckRange("jitter", p.Jitter, 0, 1), CheckRange("grace", p.Grace, 0, MaxSeconds),
		CheckRange("timeout", p.Timeout, 0, MaxSeconds), CheckRange("lifetime", p.Lifetime, 0, MaxSeconds),
		CheckRange("cpu", f.Environment.CPU, 0, 16000), CheckRange("memory", f.Environment.Memory, 0, 1<<30),
	} {
		if err != nil {
			return err
		}
	}
	return nil
}
