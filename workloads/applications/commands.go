package applications

// Runs commands with the code, packages and secrets of a release: its build, its release command, and one-off commands.

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"

	"yr/pkg/packages"
	"yr/pkg/yr"
	"yr/workloads/jobs"
)

// The scripts are for /bin/sh, so that they work alike with and without an image.
const (
	// importPathsScript lets Python import from the release in the folder $root, and finds its console scripts.
	importPathsScript = `paths=; IFS=:; set -f
for path in $YR_RELEASE_PATHS; do paths=$paths$root/$path:; done
export PYTHONPATH="$paths$root${PYTHONPATH:+:$PYTHONPATH}" PATH="$PATH:$root/.yr/bin"
`
	// runScript runs its arguments.
	runScript = "root=$ENV_DELEGATE_DOWNLOAD\n" + importPathsScript + `exec "$@"`
	// releaseScript runs the line $1 without input.
	releaseScript = "exec </dev/null >&2; set -- /bin/sh -ec \"$1\"\n" + runScript
	// buildScript runs the line $1 in a private copy of the upload, and then prints that copy as an archive.
	buildScript = `set -e; root=${YR_SCRATCH:-/tmp}/yr-build
mkdir -p "$root"; cp -R "$ENV_DELEGATE_DOWNLOAD/." "$root"; cd "$root"
export YR_APP_DATA="$root"
` + importPathsScript + `/bin/sh -ec "$1" </dev/null >&2
exec tar -chf - .`
)

// Run runs a command in the current release, and returns its exit code. It takes no lock, so releases go on meanwhile.
func (a *Applications) Run(ctx context.Context, id ID, c jobs.Command, receive jobs.Receiver) (int, error) {
	if len(c.Argv) == 0 {
		return 0, id.errorf(yr.ParamInvalid, "argv is empty; name a program")
	}
	h, current, err := a.store.current(ctx, id)
	if err != nil {
		return 0, err
	}
	if current.Number == 0 {
		return 0, id.notFound()
	}
	c.Argv = shell(runScript, c.Argv...)
	return a.runIn(ctx, current, h.Sequence, c, receive)
}

func shell(script string, args ...string) []string {
	return slices.Concat([]string{"/bin/sh", "-c", script, "yr"}, args)
}

func (a *Applications) runIn(ctx context.Context, r *release, sequence int64, c jobs.Command, to jobs.Receiver) (int, error) {
	source := r.source(sequence)
	return jobs.RunAttached(ctx, a.opt.Workers, source.WorkerSpec(r.Parts), c, to)
}

// build replaces the next release's upload by the files that its build command leaves.
func (r *rollout) build(ctx context.Context) error {
	m := &r.next.Manifest
	if m.Build == "" {
		return nil
	}
	var zip []byte
	var packErr error
	var packing sync.WaitGroup
	archive, toArchive := io.Pipe()
	packing.Go(func() {
		if zip, packErr = r.opt.Packages.ZipOfTar(ctx, archive); packErr == nil {
			_, packErr = io.Copy(io.Discard, archive) // tar pads its output
		}
		_ = archive.CloseWithError(packErr)
	})
	err := r.runStep(ctx, "build", buildScript, m.Build, checkSequence, toArchive)
	_ = toArchive.CloseWithError(err)
	packing.Wait()
	if fatal := r.noteStep("the build", err); err != nil {
		return fatal
	}
	if packErr != nil {
		return packErr
	}
	built, err := r.opt.Packages.PutFor(ctx, r.id.Tenant, "", bytes.NewReader(zip))
	m.Package, m.DataDigest = built.URI, packages.DataDigest(zip)
	return err
}

// runReleaseCommand does nothing in a rollback, because old code cannot be expected to know a newer database.
func (r *rollout) runReleaseCommand(ctx context.Context, sequence int64) error {
	if line := r.next.Manifest.Release; line != "" && r.next.RollbackOf == 0 {
		if err := r.runStep(ctx, "release", releaseScript, line, sequence, io.Discard); err != nil {
			return err
		}
		r.effects = append(r.effects, "the release command")
	}
	return nil
}

// runStep runs a line of the manifest through a script. The script's error output goes to the client.
func (r *rollout) runStep(ctx context.Context, name, script, line string, sequence int64, stdout io.Writer) error {
	log := &commandLog{to: r.show, followed: r.progress != nil, secrets: r.newValues}
	log.add(fmt.Appendf(nil, "%s: %s\n", name, line))
	command := jobs.Command{Argv: shell(script, line)}
	status, err := r.runIn(ctx, r.next, sequence, command, func(_ string, out jobs.Output) (err error) {
		log.add(out.Stderr)
		if len(out.Stdout) > 0 {
			_, err = stdout.Write(out.Stdout)
		}
		return err
	})
	log.close()
	switch {
	case err != nil:
		return fmt.Errorf("the %s command: %w", name, err)
	case status != 0:
		return r.id.errorf(yr.UserException, "the %s command failed with exit status %d, so nothing was released%s",
			name, status, log.unseen())
	}
	return nil
}

const (
	maxLogLine = 1 << 20 // bytes after which an unfinished line is passed on
	maxUnseen  = 4 << 10 // bytes from the end of the output in an error
)

// commandLog removes secrets from a command's output. It passes on whole lines, because a secret may arrive in pieces.
type commandLog struct {
	to       func(text string)
	followed bool // the client gets the output
	secrets  map[string]string
	pending  []byte // an unfinished line
	tail     string // the end of the output, unless it is followed
}

func (l *commandLog) add(text []byte) {
	l.pending = append(l.pending, text...)
	end := bytes.LastIndexAny(l.pending, "\r\n") + 1
	if len(l.pending)-end > maxLogLine {
		end = len(l.pending)
	}
	lines := redact(string(l.pending[:end]), l.secrets)
	l.pending = l.pending[end:]
	l.to(lines) // also if it is empty, which keeps proxies from closing the connection
	if l.followed {
		return
	}
	l.tail += lines
	l.tail = l.tail[max(0, len(l.tail)-maxUnseen):]
}

func (l *commandLog) close() {
	if len(l.pending) > 0 {
		l.add([]byte("\n"))
	}
}

// unseen returns the part of an error that quotes the output, unless the client has followed the output.
func (l *commandLog) unseen() string {
	if l.tail == "" {
		return ""
	}
	return "; its output ends with:\n" + l.tail
}
