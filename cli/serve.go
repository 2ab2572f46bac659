//go:build linux && !client

package cli

import (
	"context"
	"fmt"
	"os"
	"time"

	"yr/pkg/supervise"
	"yr/pkg/yr"
)

// ServeOptions say how to be a node's parent.
type ServeOptions struct {
	StartOptions
	Grace time.Duration // that the node has to end after SIGTERM; 0: supervise.DefaultGrace
	Ready func()        // called once, when the node is
}

// Serve is Start for a process that is the parent of the node itself, as a
// container's first process is. It returns when the node has ended, with an error
// only if that was before it was ready. SIGTERM and SIGINT end the node.
func Serve(ctx context.Context, opt ServeOptions, out *Output) (status int, err error) {
	plan, undo, lock, err := opt.draft(ctx, out)
	if err != nil {
		return 1, err
	}
	starter, theirs, err := os.Pipe()
	if err != nil {
		undo()
		return 1, err
	}
	_ = sign(lock, os.Getpid(), plan.Dir) // for people only
	greeted := make(chan error, 1)
	go func() {
		greeting, err := greet(starter, func(string) {}) // the daemon's log has the notices
		if err == nil {
			for _, w := range greeting.Warnings {
				out.Warnf("%s", w)
			}
			if s := &plan.Settings; len(s.Data.Etcd.Endpoints) == 0 { // otherwise the daemon stores the token that etcd has
				_ = keepIdentity(s) // the configuration names both at the next start too
			}
			opt.Ready()
		}
		greeted <- err
	}()
	parent := supervise.Parent{
		Argv: []string{"yr", "daemon", plan.Dir.Plan()}, Env: os.Environ(), Grace: opt.Grace, Log: LogParent,
		Kept: map[string]*os.File{"lock": lock, "starter": theirs},
	}
	status = parent.Run(ctx) // closes what is kept, so that the greeting ends too
	if err := <-greeted; err != nil && status != 0 {
		undo()
		return status, err
	}
	return status, nil
}

// LogParent writes a line of the parent to standard error, which is the log of the daemon.
func LogParent(format string, args ...any) {
	_, _ = fmt.Fprintf(os.Stderr, "%s parent[%d] %s\n", time.Now().Format("2006-01-02T15:04:05.000Z07:00"), os.Getpid(), fmt.Sprintf(format, args...))
}

var errNeverReady = yr.E("start", yr.Internal, "the daemon ended before it was ready")
