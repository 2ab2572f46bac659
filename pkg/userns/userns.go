// Package userns runs operations that need root's rights over containers and their files.
//
// On a node that runs as root, an operation is a function call. On any other node, it runs in a helper: this binary
// as root of a new user namespace that has the user's subordinate IDs. The daemon and plain workers stay outside.
package userns

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"

	"yr/pkg/yr"
)

// Program is the name under which the yr binary is the helper.
const Program = "yr-userns"

var (
	operations = map[string]func(json.RawMessage, []*os.File) (any, error){} // filled while packages are initialized
	helperIDs  int                                                           // the result of IDs; 0 outside a helper
)

type request struct {
	Operation  string
	Input      json.RawMessage
	Files, IDs int
}

type response[Out any] struct {
	Output Out
	Error  string
	Errno  syscall.Errno
	Code   yr.Code
}

// helperError is an operation's error. errors.Is finds its errno and its code.
type helperError struct {
	text  string
	cause error
}

func (e *helperError) Error() string { return e.text }
func (e *helperError) Unwrap() error { return e.cause }

// Operation is a function whose input and output can be encoded as JSON.
type Operation[In, Out any] struct {
	name string
	call func(In, []*os.File) (Out, error)
}

// Define registers an operation, as the initializer of a package's variable. The function must not close its files.
func Define[In, Out any](name string, call func(in In, files []*os.File) (Out, error)) Operation[In, Out] {
	operations[name] = func(encoded json.RawMessage, files []*os.File) (any, error) {
		var in In
		if err := json.Unmarshal(encoded, &in); err != nil {
			return nil, err
		}
		return call(in, files)
	}
	return Operation[In, Out]{name, call}
}

// Run runs the operation. The end of ctx kills a helper, and does not interrupt a function call.
func (o Operation[In, Out]) Run(ctx context.Context, in In, files ...*os.File) (out Out, err error) {
	if !Rootless() || helperIDs != 0 {
		return o.call(in, files)
	}
	input, err := json.Marshal(in)
	if err != nil {
		return out, err
	}
	output, err := runHelper(ctx, request{Operation: o.name, Input: input, Files: len(files)}, files)
	if err != nil {
		return out, fmt.Errorf("%s in a user namespace: %w", o.name, cmp.Or(ctx.Err(), err))
	}
	var r response[Out]
	switch err := json.Unmarshal(output, &r); {
	case err != nil || r.Error == "":
		return r.Output, err
	case r.Code != 0:
		return r.Output, &helperError{r.Error, errors.Join(&yr.Error{Code: r.Code, Msg: r.Error}, r.Errno)}
	}
	return r.Output, &helperError{r.Error, r.Errno}
}

func runHelper(ctx context.Context, r request, files []*os.File) ([]byte, error) {
	ids, err := findMapping()
	if err != nil {
		return nil, err
	}
	r.IDs = ids.count
	var output, complaints bytes.Buffer
	cmd := exec.CommandContext(ctx, "/proc/self/exe")
	cmd.Args, cmd.Env = []string{Program}, []string{"PATH=" + os.Getenv("PATH")}
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = &output, &complaints, files
	// The helper is executed before it has IDs, so only ambient capabilities reach it.
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWUSER, Pdeathsig: unix.SIGKILL}
	for capability := range uintptr(unix.CAP_SETFCAP + 1) {
		cmd.SysProcAttr.AmbientCaps = append(cmd.SysProcAttr.AmbientCaps, capability)
	}
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	runtime.LockOSThread() // Pdeathsig follows the thread
	defer runtime.UnlockOSThread()
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	if err = ids.apply(cmd.Process.Pid); err == nil {
		err = json.NewEncoder(input).Encode(r)
	}
	_ = input.Close()
	if failure := cmd.Wait(); err == nil && failure != nil {
		err = fmt.Errorf("%w: %s", failure, bytes.TrimSpace(complaints.Bytes()))
	}
	return output.Bytes(), err
}

// Main is the helper. Its request arrives when its namespace has IDs.
func Main() error {
	var r request
	if err := json.NewDecoder(os.Stdin).Decode(&r); err != nil {
		return err
	}
	call := operations[r.Operation]
	if call == nil {
		return fmt.Errorf("there is no operation %q", r.Operation)
	}
	helperIDs = r.IDs
	files := make([]*os.File, r.Files)
	for i := range files {
		unix.CloseOnExec(3 + i)
		files[i] = os.NewFile(uintptr(3+i), "inherited")
	}
	output, err := call(r.Input, files)
	result := response[any]{Output: output}
	if err != nil {
		result.Error = err.Error()
		result.Errno, _ = errors.AsType[syscall.Errno](err)
		if typed, ok := errors.AsType[*yr.Error](err); ok {
			result.Code = typed.Code
		}
	}
	return json.NewEncoder(os.Stdout).Encode(result)
}

var removeAll = Define("remove files", func(path string, _ []*os.File) (struct{}, error) {
	return struct{}{}, os.RemoveAll(path)
})

// RemoveAll is os.RemoveAll for a directory that may hold files of containers or images.
func RemoveAll(path string) error {
	err := os.RemoveAll(path)
	if errors.Is(err, fs.ErrPermission) && Check() == nil {
		_, err = removeAll.Run(context.Background(), path)
	}
	return err
}
