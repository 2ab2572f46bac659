package guest

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Commands whose output is collected: the actions process.* and entrypoint.*.

const (
	maxOutput      = 4 << 20  // bytes that are kept of each stream
	maxFinished    = 256      // commands that are kept after their end
	maxTotalOutput = 16 << 20 // of those commands
	entrypointID   = "entrypoint"
	inputTimeout   = 30 * time.Second

	// For a timeout above this many seconds, openyuanrong-sandbox runs a timer of its own, and discards the output when
	// that fires. Such a command therefore ends clientLead seconds earlier.
	clientPollsAbove, clientLead = 30, 0.5
)

var errNoCommand = errors.New("the sandbox has no such command; it may have ended long ago")

// capture keeps the beginning of a stream.
type capture struct {
	mu        sync.Mutex
	text      strings.Builder
	truncated bool
}

func (c *capture) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n, _ := c.text.Write(p[:min(len(p), maxOutput-c.text.Len())])
	c.truncated = c.truncated || n < len(p)
	return len(p), nil
}

func (c *capture) get() (text string, truncated bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.text.String(), c.truncated
}

type command struct {
	*process
	id, text       string
	started        time.Time
	stdout, stderr capture
	cancel         chan struct{} // has room for one request to kill
	ofEarlierRun   bool          // its pid means nothing now

	finished        chan struct{} // closed when the next fields are set
	status, message string
	finishedAt      time.Time
}

// launch starts a command, or returns the one that has this ID and text.
func (g *guest) launch(a *arguments) (*command, error) {
	c := &command{id: cmp.Or(a.CommandID, rand.Text()), text: cmp.Or(a.Command, a.Cmd), started: time.Now(), cancel: make(chan struct{}, 1), finished: make(chan struct{})}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, old := range g.commands {
		if old.id == c.id && old.text == c.text {
			return old, nil
		} else if old.id == c.id {
			return nil, &codedError{"COMMAND_CONFLICT", "another command has this ID; choose a new one"}
		}
	}
	if a.Argv == nil {
		a.Argv = []string{"/bin/sh", "-c", c.text}
	}
	a.NoStdin = !a.WantStdin
	var err error
	if c.process, err = g.children.start(a, &c.stdout, &c.stderr); err != nil {
		return nil, err
	}
	if !a.WantStdin {
		c.closeInput()
	}
	g.commands = append(withoutOldest(g.commands), c)
	go g.supervise(c, a.timeout())
	return c, nil
}

// withoutOldest drops the commands that have finished first, until the others are within the bounds.
func withoutOldest(commands []*command) []*command {
	finished := slices.DeleteFunc(slices.Clone(commands), func(c *command) bool {
		return c.id == entrypointID || !await(c.finished, 0)
	})
	slices.SortFunc(finished, func(a, b *command) int { return b.finishedAt.Compare(a.finishedAt) })
	size := 0
	for i, c := range finished {
		size += c.stdout.text.Len() + c.stderr.text.Len()
		if i == maxFinished || size > maxTotalOutput {
			return slices.DeleteFunc(commands, func(c *command) bool { return slices.Contains(finished[i:], c) })
		}
	}
	return commands
}

func (g *guest) supervise(c *command, timeout time.Duration) {
	select {
	case <-c.exited:
	case <-c.cancel:
		c.status = "KILLED"
		c.killAll()
	case <-time.After(timeout):
		c.status, c.message = "TIMED_OUT", fmt.Sprintf("the command timed out after %v", timeout)
		c.killAll()
	}
	wasStopped := g.ending.Load()
	<-c.done
	if c.status == "" && wasStopped { // a command that handles SIGTERM may exit with 0 halfway
		c.code, c.message = cmp.Or(c.code, signaled+int(syscall.SIGTERM)), "the sandbox was stopped during the command"
	}
	if c.status == "" && c.code == signaled+int(syscall.SIGKILL) {
		c.message = "the command was killed, most likely at the sandbox's memory limit of " + g.memoryMB + " MB"
	}
	if c.code == 0 {
		c.status = "SUCCEEDED"
	}
	c.status, c.finishedAt = cmp.Or(c.status, "FAILED"), time.Now()
	close(c.finished)
}

func (c *command) summary() result {
	v := result{"command_id": c.id, "cmd": c.text, "pid": c.pid, "status": "RUNNING", "created_at_ms": c.started.UnixMilli(), "started_at_ms": c.started.UnixMilli()}
	if await(c.finished, 0) {
		v["status"], v["exit_code"], v["finished_at_ms"] = c.status, c.code, c.finishedAt.UnixMilli()
		if c.message != "" {
			v["error_message"] = c.message
		}
	}
	return v
}

func (c *command) withOutput() result {
	v := c.summary()
	v["stdout"], v["stdout_truncated"] = c.stdout.get()
	v["stderr"], v["stderr_truncated"] = c.stderr.get()
	return v
}

func (g *guest) find(a *arguments) *command {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range slices.Backward(g.commands) {
		if c.id == a.CommandID || c.pid == a.PID {
			return c
		}
	}
	return nil
}

func (g *guest) execCommand(a *arguments) (result, error) {
	c, err := g.launch(a)
	if err != nil {
		return result{"exit_code": -1, "stderr": err.Error()}, err
	}
	<-c.finished
	return c.withOutput(), nil
}

func (g *guest) startCommand(a *arguments) (result, error) {
	if a.Timeout > clientPollsAbove {
		a.Timeout -= clientLead
	}
	c, err := g.launch(a)
	if err != nil {
		return nil, err
	}
	return c.summary(), nil
}

// getCommand returns a command with its output, or with a wait_timeout waits for its end and leaves the output out.
func (g *guest) getCommand(a *arguments) (result, error) {
	c := g.find(a)
	if c == nil && g.interrupted != "" { // on NOT_FOUND, the client would ask again until its timeout
		message := "the sandbox has no such command since its restart: " + g.interrupted
		return result{"command_id": a.CommandID, "status": "FAILED", "exit_code": -1, "error_message": message}, nil
	}
	if c == nil {
		return result{"status": "NOT_FOUND"}, errNoCommand
	}
	if a.WaitTimeout == 0 {
		return c.withOutput(), nil
	}
	await(c.finished, seconds(a.WaitTimeout))
	return c.summary(), nil
}

func (g *guest) listCommands(*arguments) (result, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	list := []result{}
	for _, c := range g.commands {
		list = append(list, c.summary())
	}
	return result{"processes": list}, nil
}

func (g *guest) killCommand(a *arguments) (result, error) {
	c := g.find(a)
	if c == nil {
		return result{"killed": false}, errNoCommand
	}
	if await(c.exited, 0) {
		if !c.ofEarlierRun {
			c.killAll() // what it has left in the background
		}
		return result{"killed": false}, nil
	}
	select {
	case c.cancel <- struct{}{}:
	default:
	}
	<-c.finished
	return result{"killed": true}, nil
}

func (g *guest) sendStdin(a *arguments) (result, error) {
	c := g.find(a)
	if c == nil {
		return nil, errNoCommand
	}
	_ = c.input.SetWriteDeadline(time.Now().Add(inputTimeout))
	if _, err := c.input.WriteString(a.Data); err != nil && a.Data != "" {
		return nil, fmt.Errorf("the command does not read its input: %w", err)
	}
	if a.EOF {
		c.closeInput()
	}
	return nil, nil
}

func (g *guest) startEntrypoint(*arguments) (result, error) {
	if len(g.entrypoint) == 0 {
		return nil, errors.New("the image has no entrypoint to inherit")
	}
	return g.startCommand(&arguments{CommandID: entrypointID, Command: strings.Join(g.entrypoint, " "), Argv: g.entrypoint})
}

func (g *guest) pollEntrypoint(a *arguments) (result, error) {
	c := g.find(&arguments{CommandID: entrypointID})
	if c == nil {
		return result{"status": "error"}, errNoCommand
	}
	if !await(c.finished, seconds(a.WaitTimeout)) {
		return result{"status": "running"}, nil
	}
	return result{"status": "exited", "exit_code": c.code}, nil
}
