package jobs

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/google/uuid"

	"yr/pkg/packages"
	core "yr/pkg/yr"
)

// Validation of submissions, and the final state of a job.

// Bounds on the resources of the command itself. The minimums are the defaults.
const (
	MinCPU    = 300 // millicores
	MaxCPU    = 16000
	MinMemory = 128 // MB
	MaxMemory = 1 << 30
)

const (
	// IDPrefix is the prefix of generated job IDs.
	IDPrefix = "app-"
	// MaxBytes limits the size of a submission as JSON.
	MaxBytes  = 64 << 10
	maxReason = 8 << 10

	opSubmit = "submit a job"
)

var validName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.@-]{0,127}$`)

func setDefaults(s *core.Submission) {
	if s.ID == "" {
		s.ID = IDPrefix + uuid.NewString()
	}
	s.Tenant = cmp.Or(s.Tenant, core.DefaultTenant)
	s.CPU, s.Memory = cmp.Or(s.CPU, MinCPU), cmp.Or(s.Memory, MinMemory)
}

func check(s *core.Submission) error {
	switch {
	case !validName.MatchString(s.ID):
		return invalid("%.140q is no id; use up to 128 letters, digits and _.@-", s.ID)
	case !validName.MatchString(string(s.Tenant)):
		return invalid("%.140q is no tenant; use up to 128 letters, digits and _.@-", s.Tenant)
	case strings.TrimSpace(s.Command) == "" || strings.ContainsRune(s.Command, 0):
		return invalid("it needs an entrypoint: a command for the shell, such as `python main.py`")
	case !(s.CPU >= MinCPU && s.CPU <= MaxCPU):
		return invalid("it asks for %g millicores; %d to %d are possible (1000 is one core)", s.CPU, MinCPU, MaxCPU)
	case !(s.Memory >= MinMemory && s.Memory <= MaxMemory):
		return invalid("it asks for %g MB of memory; %d to %d are possible", s.Memory, MinMemory, MaxMemory)
	case s.Retries < 0 || s.Retries > MaxRetries:
		return invalid("it asks for %d retries; 0 to %d are possible", s.Retries, MaxRetries)
	case len(encode(s)) > MaxBytes:
		return invalid("command, variables and metadata have more than %d KiB together; put what is long into a file of the working directory", MaxBytes>>10)
	}
	for name, value := range s.Env {
		if name == "" || strings.ContainsAny(name, "=\x00") || strings.ContainsRune(value, 0) {
			return invalid("%.80q cannot be a variable: it needs a name without =, and no zero byte", core.VariableShown(name))
		}
	}
	for name, amount := range s.Resources {
		if name == "" || !(amount >= 0) {
			return invalid("the resource %.80q is %g; it needs a name and an amount", name, amount)
		}
	}
	switch dir := s.WorkingDir; {
	case packages.IsURI(dir):
		return packages.CheckURI(dir)
	case dir != "" && !filepath.IsAbs(dir):
		return invalid("working_dir %.250q is neither an absolute path nor a package; `yr job submit --working-dir` uploads a folder", dir)
	}
	return nil
}

func invalid(format string, args ...any) error {
	return core.E(opSubmit, core.ParamInvalid, format, args...)
}

// finish sets a job's final state from its exit code, or from cause if there is no exit code.
func finish(v *core.SubmissionView, exitCode *int, cause error) {
	v.Ended, v.ExitCode = time.Now().UTC(), exitCode
	switch {
	case v.Stopping:
		v.State, v.Reason = core.SubmissionStopped, "it was asked to stop"
	case exitCode == nil:
		v.State, v.Code, v.Reason = core.SubmissionFailed, core.CodeOf(cause), fmt.Sprintf("%.*s", maxReason, cause)
	case *exitCode != 0:
		v.State, v.Code, v.Reason = core.SubmissionFailed, core.UserException, fmt.Sprintf("its command ended with exit code %d", *exitCode)
	default:
		v.State, v.Reason = core.SubmissionSucceeded, ""
	}
}
