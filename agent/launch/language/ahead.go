package language

import "context"

// Ahead is a language whose processes are slow to start and cannot fork. The launcher keeps
// spares of the programs that were used lately.
//
// Such a program reads its standard input to the end and finds there what a worker has in its
// environment, each "NAME=value" followed by a NUL. If there is nothing, it ends.
type Ahead interface {
	Language

	// Program returns the program that the worker of spec runs, and may add to o.Env. It
	// may take seconds. ctx lasts as long as the launcher.
	Program(ctx context.Context, spec *Spec, o *Order) (Program, error)
}

// Program is what a spare is made from. Spares with equal programs and directories are interchangeable.
type Program struct {
	Command []string
	Env     map[string]string // variables that would come too late on standard input
	Hints   []string          // first arguments, which only make it start faster: they do not count for equality
}
