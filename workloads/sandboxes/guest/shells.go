package guest

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Shells that keep their directory and variables between commands: the actions shell.*.

// shell reads commands from a pipe. After each, it prints a random marker and the exit code to both streams.
type shell struct {
	*process
	streams [2]shellStream

	mu       sync.Mutex
	finished chan struct{} // of the last command; closed when outcome is set
	outcome  result
}

// shellStream cuts a stream at the markers.
type shellStream struct {
	marker  string
	pending []byte // may be the beginning of a marker
	output  *capture
	parts   chan shellOutput
}

type shellOutput struct {
	text string
	code int
}

const (
	codeDigits = 3
	// The markers go to copies of the shell's first streams, because a command may redirect the streams for good.
	shellPrologue = "exec 7>&1 8>&2\n"
	shellLine     = "ulimit -S -m %d 2>/dev/null || :; command eval '%s' </dev/null 7>&- 8>&-; %[3]s $? >&7; %[3]s 0 >&8\n"
)

func (s *shellStream) Write(p []byte) (int, error) {
	s.pending = append(s.pending, p...)
	before, after, found := bytes.Cut(s.pending, []byte(s.marker))
	if !found || len(after) < codeDigits {
		n, _ := s.output.Write(s.pending[:max(0, len(s.pending)-len(s.marker)-codeDigits)])
		s.pending = s.pending[n:]
		return len(p), nil
	}
	code, _ := strconv.Atoi(string(after[:codeDigits]))
	s.pending = before
	select {
	case s.parts <- shellOutput{s.take(), code}:
	default:
	}
	s.pending = after[codeDigits:]
	return len(p), nil
}

func (s *shellStream) take() string {
	_, _ = s.output.Write(s.pending)
	text, truncated := s.output.get()
	s.output, s.pending = &capture{}, nil
	if truncated {
		text += "\n[output truncated]"
	}
	return text
}

// usableShell replaces the client's default in an image that lacks it.
func usableShell(program string) string {
	if _, err := exec.LookPath(program); err != nil && (program == "" || program == "/bin/bash") {
		return "/bin/sh"
	}
	return program
}

func (g *guest) createShell(a *arguments) (_ result, err error) {
	s, marker := &shell{}, rand.Text()
	for i := range s.streams {
		s.streams[i] = shellStream{marker: marker, output: &capture{}, parts: make(chan shellOutput, 1)}
	}
	if s.process, err = g.children.start(&arguments{Argv: []string{usableShell(a.Shell)}}, &s.streams[0], &s.streams[1]); err != nil {
		return nil, err
	}
	if _, taken := g.shells.LoadOrStore(a.SessionID, s); taken {
		s.kill()
		return nil, fmt.Errorf("the shell %q exists already; close it first", a.SessionID)
	}
	_, err = s.input.WriteString(shellPrologue)
	return nil, err
}

func (g *guest) closeShell(a *arguments) (result, error) {
	if s, ok := g.shells.LoadAndDelete(a.SessionID); ok {
		s.(*shell).kill()
	}
	return nil, nil
}

func (g *guest) inShell(action func(*shell, *arguments) (result, error)) func(*arguments) (result, error) {
	return func(a *arguments) (result, error) {
		found, _ := g.shells.Load(a.SessionID)
		s, ok := found.(*shell)
		if !ok {
			return result{"status": "error"}, fmt.Errorf("the sandbox has no shell %q, and a pause ends all shells; create one", a.SessionID)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		return action(s, a)
	}
}

func (s *shell) run(a *arguments) (result, error) {
	if await(s.exited, 0) {
		return nil, errors.New("the shell has ended; create a new one")
	}
	if s.finished != nil && !await(s.finished, 0) {
		return nil, errors.New("the shell still runs a command; poll it first")
	}
	s.finished, s.mark = make(chan struct{}), newMark()
	go func() {
		s.outcome = s.collect(a.timeout())
		close(s.finished)
	}()
	marker := s.streams[0].marker // printed in two parts, so that `set -x` does not show it
	_, err := fmt.Fprintf(s.input, shellLine,
		s.mark/markUnit, strings.ReplaceAll(a.Command, "'", `'\''`), "printf %s%s%03d "+marker[:1]+" "+marker[1:])
	return nil, err
}

func (s *shell) collect(timeout time.Duration) result {
	var parts [2]shellOutput
	killed := make(chan struct{})
	timer := time.AfterFunc(timeout, func() {
		defer close(killed)
		s.killAll()
	})
	for i := range parts {
		select {
		case parts[i] = <-s.streams[i].parts:
		case <-s.done:
			select {
			case parts[i] = <-s.streams[i].parts:
			default:
				parts[i] = shellOutput{s.streams[i].take(), s.code}
			}
		}
	}
	if !timer.Stop() {
		<-killed
		<-s.exited
		parts[0].code = -1
		parts[1].text += fmt.Sprintf("the command timed out after %v, and its shell was ended", timeout)
	}
	// The client drops the first line, which it takes for a terminal's echo.
	return result{"status": "done", "stdout": "\n" + parts[0].text, "stderr": parts[1].text, "exit_code": cmp.Or(parts[0].code, parts[1].code)}
}

func (s *shell) poll(a *arguments) (result, error) {
	if s.finished == nil {
		return result{"status": "error"}, errors.New("the shell has not been given a command")
	}
	if !await(s.finished, seconds(a.WaitTimeout)) {
		return result{"status": "running"}, nil
	}
	return s.outcome, nil
}
