package command

// The methods with which a job's driver runs a command for a waiting client. workloads/jobs/attached.go calls them, and
// sdk/python/yr/_workloads/jobs/attached.py is their plain counterpart.

import (
	"errors"
	"os"
	"sync/atomic"

	"yr/workloads/sandboxes/guest"
)

type attached struct {
	command atomic.Pointer[guest.Attached]
}

func (a *attached) call(method string, args arguments) (any, error) {
	switch command := a.command.Load(); {
	case command == nil && method == "attach":
		return nil, a.start(args)
	case command != nil && method == "read_output":
		return command.ReadOutput(), nil
	case command != nil && method == "write_input":
		var data []byte
		var isLast bool
		var rows, columns uint16
		if err := args.decode(&data, &isLast, &rows, &columns); err != nil {
			return nil, err
		}
		return command.WriteInput(data, isLast, rows, columns), nil
	}
	return nil, errors.New("attach must be called first, and only once")
}

func (a *attached) start(args arguments) error {
	var argv []string
	var terminal string
	var rows, columns uint16
	if err := args.decode(&argv, &terminal, &rows, &columns); err != nil {
		return err
	}
	if err := errors.Join(os.Unsetenv("YR_SUBMISSION"), os.Unsetenv("YR_SUBMISSION_ID")); err != nil {
		return err
	}
	providePython()
	command, err := guest.StartAttached(argv, terminal, rows, columns)
	a.command.Store(command)
	return err
}
