package yrcli

import (
	"cmp"
	"context"
	"io"
	"os/exec"
	"path"
	"strings"

	"yr/cli/attach"
	"yr/pkg/yr"
)

// A copy runs tar on both sides. Each script gets a path as $0.
const (
	pack = `exec tar -C "$(dirname -- "$0")" -cf - "./$(basename -- "$0")"`
	// unpack extracts the entry $1 into $0 if $0 is a directory or ends with a slash. Otherwise it renames the entry to $0.
	unpack = `set -e
case $0 in */) mkdir -p -- "$0";; esac
if [ -d "$0" ]; then exec tar -C "$0" -xof -; fi
above=$(dirname -- "$0")
mkdir -p -- "$above"
new=$(mktemp -d -- "$above/.yrcli.XXXXXX")
trap 'rm -rf -- "$new"' EXIT
tar -C "$new" -xof -
mv -- "$new/$1" "$0"`
)

// Copy copies a file or a directory into or out of a sandbox. Either from or to is SANDBOX:PATH.
func (u User) Copy(ctx context.Context, from, to string) error {
	source, target := parseLocation(from), parseLocation(to)
	if (source.sandbox == "") == (target.sandbox == "") {
		return yr.E("cp", yr.ParamInvalid, "one of %.80q and %.80q must be SANDBOX:PATH, and the other a path of this machine; write ./a:b for a name with a colon", from, to)
	}
	read, write := io.Pipe()
	packed := make(chan error, 1)
	go func() {
		packed <- u.script(ctx, source, pack, "", nil, write)
		_ = write.Close()
	}()
	unpacked := u.script(ctx, target, unpack, path.Base(source.path), read, io.Discard)
	if unpacked == nil {
		_, _ = io.Copy(io.Discard, read) // tar need not read the zeros at the end
	}
	select {
	case err := <-packed: // a packing error explains the unpacking error
		return cmp.Or(err, unpacked)
	default:
		_ = read.Close()
		return cmp.Or(unpacked, <-packed)
	}
}

// location is a path in a sandbox, or on this machine if sandbox is empty.
type location struct{ sandbox, path string }

func parseLocation(text string) location {
	if sandbox, name, ok := strings.Cut(text, ":"); ok && !strings.Contains(sandbox, "/") {
		return location{sandbox, cmp.Or(name, ".")}
	}
	return location{path: text}
}

func (u User) script(ctx context.Context, at location, script, name string, in io.Reader, out io.Writer) error {
	var output strings.Builder
	argv := []string{"/bin/sh", "-c", script, at.path, name}
	if at.sandbox != "" {
		if status, err := u.Exec(ctx, ExecOptions{Sandbox: at.sandbox, Options: attach.Options{Argv: argv, In: in, Out: out, Err: &output}}); err != nil || status == 0 {
			return err
		}
	} else {
		cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
		cmd.Env = append(cmd.Environ(), "COPYFILE_DISABLE=1") // or the tar of macOS adds files named ._*
		cmd.Stdin, cmd.Stdout, cmd.Stderr = in, out, &output
		if cmd.Run() == nil {
			return nil
		}
	}
	return yr.E("cp", yr.DiskFailed, "%q could not be copied: %s", strings.TrimPrefix(at.sandbox+":"+at.path, ":"), cmp.Or(strings.TrimSpace(output.String()), "it was interrupted"))
}
