package discovery

// Batch jobs of one user on one machine are separate clusters. The first uses the user's directory of sessions, and
// notes its job there. Each further one has a directory of its own.

import (
	"os"
	"path/filepath"
	"strconv"
)

// BatchJobFile is in a session's directory, and has the ID of the batch job that has started the session.
const BatchJobFile = "batch_job"

// BatchJob returns the ID of the Slurm job that this process runs in, or "".
func BatchJob() string {
	id := os.Getenv("SLURM_JOB_ID")
	if _, err := strconv.ParseUint(id, 10, 64); err != nil {
		return ""
	}
	return id
}

// BatchPrefix returns this batch job's own directory of sessions, and whether the job has used it.
func BatchPrefix() (prefix string, used bool) {
	prefix = NumberedPrefix() + "_job" + BatchJob()
	return prefix, BatchJob() != "" && owner(prefix) == os.Getuid()
}

// BatchJobOf returns the job that has started the latest session in a prefix, or "".
func BatchJobOf(prefix string) string {
	id, _ := os.ReadFile(filepath.Join(prefix, LatestLink, BatchJobFile))
	return string(id)
}

// ofOtherJob reports whether this process is in a batch job, and a prefix has the node of another one.
func ofOtherJob(prefix string) bool {
	return BatchJob() != "" && BatchJobOf(prefix) != "" && BatchJobOf(prefix) != BatchJob()
}
