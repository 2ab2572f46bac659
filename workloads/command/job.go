package command

// The driver of a job. workloads/jobs/driver.go calls it, and sdk/python/yr/_workloads/jobs/driver.py is its plain counterpart.

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxBuffered   = 4 << 20                // bytes of output that wait to be fetched; the worker's log has all
	maxResponse   = 512 << 10              // bytes, which are stored in one transaction
	gatherTime    = 250 * time.Millisecond // that a response waits for more output, to limit writes on the masters
	stopGrace     = 3 * time.Second
	evictionGrace = 20 * time.Second
	notStarted    = 126 // an exit code
)

type job struct {
	attached attached

	command string
	output  tail

	start, stop func() // only the first call of each has an effect
	stopping    chan struct{}
	ended       chan struct{}
	exitCode    int // set before ended is closed

	started     atomic.Bool
	draining    chan struct{} // gets an element when the node drains
	interrupted bool          // the drain has signalled the command; set before ended is closed
}

func (j *job) construct(args arguments) error {
	var id string
	var runtimeEnv map[string]any
	if err := args.decode(&id, &j.command, &runtimeEnv); err != nil {
		return err
	}
	j.output.log, j.output.limit = os.Stdout, maxBuffered
	j.stopping, j.ended, j.draining = make(chan struct{}), make(chan struct{}), make(chan struct{}, 1)
	j.start, j.stop = sync.OnceFunc(func() { go j.run() }), sync.OnceFunc(func() { close(j.stopping) })
	dir, _ := os.Getwd()
	submission, err := json.Marshal(map[string]any{"runtime_env": runtimeEnv, "dir": dir}) // for sdk/python/yr/_programs/job.py
	return errors.Join(err, os.Setenv("YR_SUBMISSION", string(submission)), os.Setenv("YR_SUBMISSION_ID", id))
}

func (j *job) call(method string, args arguments) (any, error) {
	switch method {
	case "place":
		return map[string]any{"node": os.Getenv("NODE_ID"), "ip": os.Getenv("HOST_IP"), "pid": os.Getpid()}, nil
	case "follow":
		return j.follow(args)
	case "interrupt":
		j.interrupt()
		return true, nil
	case "attach", "read_output", "write_input":
		return j.attached.call(method, args)
	}
	return nil, fmt.Errorf("a job's driver has no method %.40q", method)
}

// follow starts or stops the command. It returns the output from an offset, and with the last output the exit code.
func (j *job) follow(args arguments) (any, error) {
	var at int64
	var stop bool
	if err := args.decode(&at, &stop); err != nil {
		return nil, err
	}
	if stop {
		j.stop()
	}
	j.start()
	j.started.Store(true)
	ended := closedWithin(j.ended, gatherTime)
	text, at := j.output.from(at)
	update := map[string]any{"at": at, "text": text[:min(len(text), maxResponse)]}
	if ended && len(text) <= maxResponse {
		update["exit_code"], update["interrupted"] = j.exitCode, j.interrupted
	}
	return update, nil
}

func (j *job) run() {
	defer close(j.ended)
	providePython()
	dir, _ := os.Getwd()
	if dir == "/" { // neither the job nor its image has a working directory
		dir, _ = os.MkdirTemp("", "yr_job_") // an image need not have /tmp
	}
	p, err := startShell(j.command, dir, &j.output, true)
	if err != nil {
		fmt.Fprintln(&j.output, "yr:", err)
		j.exitCode = notStarted
		return
	}
	select {
	case <-p.exited:
		p.end(0)
	case <-j.stopping:
		p.end(stopGrace)
	case <-j.draining:
		j.interrupted = true
		go func() {
			<-j.stopping
			p.end(stopGrace)
		}()
		p.end(math.MaxInt64) // the command may run for as long as the node does
	}
	j.exitCode = p.exitCode()
}

func (j *job) interrupt() {
	select {
	case j.draining <- struct{}{}:
	default:
	}
}

// shutdown gives the command time to save its work. The end of process 1 then kills it.
func (j *job) shutdown() {
	if j.started.Load() {
		j.interrupt()
		closedWithin(j.ended, evictionGrace)
	}
}

// providePython makes `python` the image's python3, if the image has one.
func providePython() {
	if _, err := exec.LookPath("python3"); err != nil {
		return
	}
	if dir, err := os.MkdirTemp("/dev/shm", "yr_job_"); err == nil {
		script := []byte("#!/bin/sh\nexec python3 \"$@\"\n")
		_ = os.WriteFile(filepath.Join(dir, "python"), script, 0o700) //nolint:gosec // a program
		_ = os.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	}
}
