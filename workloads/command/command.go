// Package command is process 1 of a container that runs the shell command of a job or a service.
//
// It has the methods of the Python classes that do this outside containers, so the image needs no Python, and the owners
// of jobs and services see no difference.
package command

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"yr/pkg/portable"
	"yr/pkg/yr"
	"yr/workloads/inside"
)

// An instance serves calls, which may be concurrent.
type instance interface {
	construct(args arguments) error
	call(method string, args arguments) (any, error)
	shutdown()
}

// arguments are a call's serialized arguments.
type arguments []byte

// decode stores each argument through a pointer.
func (a arguments) decode(into ...any) error {
	var list []any
	if err := portable.DecodeSerialized(a, &list, func(yr.ID) any { return nil }); err != nil {
		return fmt.Errorf("the command and its environment may have 64 KiB together: %w", err)
	}
	text, err := json.Marshal(list)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, &into)
}

// Main serves an instance until its node ends it. The argument is the instance's class.
func Main(args []string) error {
	if len(args) != 1 || os.Getpid() != 1 {
		return errors.New("this program runs only as the first process of a container")
	}
	signal.Notify(make(chan os.Signal, 1), syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP) // survive `kill 1`
	if args[0] == yr.JobDriverClass {
		return serve(&job{})
	}
	return serve(&service{})
}

func serve(i instance) error {
	defer i.shutdown()
	return inside.Worker{
		Language:  "python", // that of the class
		Construct: func(args []byte) error { return i.construct(args) },
		Call:      func(method string, args []byte) (any, error) { return i.call(method, args) },
	}.Serve(os.Getenv("YR_AGENT_SOCKET"))
}
