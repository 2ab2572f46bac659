package guest

import (
	"errors"
	"syscall"
	"time"
)

// Attached is an interactive command in a container that is no sandbox. Package command uses it.
type Attached struct{ command *attachment }

// StartAttached starts a command, and reaps all children of this process from then on. terminal is the value of TERM,
// or empty for pipes.
func StartAttached(argv []string, terminal string, rows, columns uint16) (*Attached, error) {
	g := new(guest)
	g.children.reap()
	command, err := g.startAttached(&arguments{Argv: argv, Terminal: terminal, Rows: rows, Columns: columns})
	if err != nil {
		return nil, err
	}
	return &Attached{command}, nil
}

// ReadOutput waits up to a second for "stdout", "stderr" or "exit_code".
func (a *Attached) ReadOutput() map[string]any { return a.command.next() }

// WriteInput passes on input, its end, or the terminal's size. It returns the number of bytes accepted within a second.
func (a *Attached) WriteInput(data []byte, isLast bool, rows, columns uint16) int {
	c := a.command
	c.resize(rows, columns)
	_ = c.input.SetWriteDeadline(time.Now().Add(pollTimeout))
	n, err := c.input.Write(data)
	if errors.Is(err, syscall.EPIPE) { // the command wants no more
		return len(data)
	}
	if isLast && n == len(data) {
		c.closeInput()
	}
	return n
}
