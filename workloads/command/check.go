package command

// The health check of a service that is itself a command.

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// checkScript appends the exit status to the output, because process.reap collects the status of every child. It then
// kills its process group, so that nothing keeps the output open.
const checkScript = `/bin/sh -c "$1" </dev/null; printf '\n%d' $?; kill -9 0`

// check runs a command, and returns why it has failed, or "".
func check(command string, timeout time.Duration) (string, error) {
	read, write, err := os.Pipe()
	if err != nil {
		return "", err
	}
	defer read.Close()
	attributes := &os.ProcAttr{Files: []*os.File{nil, write, write}, Sys: &syscall.SysProcAttr{Setsid: true}}
	shell, err := os.StartProcess("/bin/sh", []string{"/bin/sh", "-c", checkScript, "check", command}, attributes)
	_ = write.Close()
	if err != nil {
		return "", err
	}
	defer func() { _ = shell.Release() }()
	output := &tail{log: io.Discard, limit: quotedBytes}
	_ = read.SetReadDeadline(time.Now().Add(timeout))
	if _, err := io.Copy(output, read); os.IsTimeout(err) {
		_ = syscall.Kill(-shell.Pid, syscall.SIGKILL)
		return fmt.Sprintf("the check did not end within %.0f s", timeout.Seconds()), nil
	}
	text := strings.ToValidUTF8(string(output.kept), "?")
	last := strings.LastIndexByte(text, '\n') + 1
	if status, err := strconv.Atoi(text[last:]); err == nil && status == 0 {
		return "", nil
	}
	return strings.TrimSuffix("the check exited with status "+text[last:]+": "+strings.TrimSpace(text[:last]), ": "), nil
}
