package sandboxes

import (
	"net/http"

	"yr/sdk/go/yr"
)

// A command is started, and then its output is asked for until it has ended. No request waits for more than a second.

// Command is what is to run.
type Command struct {
	Argv     []string `json:"argv"`
	Terminal string   `json:"terminal,omitempty"` // the kind that it gets, as in $TERM; empty: pipes
	Size
}

// Size is that of a terminal.
type Size struct {
	Rows    uint16 `json:"rows,omitempty"`
	Columns uint16 `json:"columns,omitempty"`
}

// Started names a command that runs.
type Started struct {
	Sandbox string `json:"sandbox"` // its ID
	Number  string `json:"number"`
}

// Input is what a command is told. The answer is how many bytes of Data it took.
type Input struct {
	Data  []byte `json:"data,omitempty"`
	Close bool   `json:"close,omitempty"` // there is no more
	Kill  bool   `json:"kill,omitempty"`  // and nobody will ask for more output
	Size
}

// Output is what a command has printed since the last answer.
type Output struct {
	Stdout   []byte `json:"stdout,omitempty"`
	Stderr   []byte `json:"stderr,omitempty"`
	ExitCode *int   `json:"exit_code,omitempty"` // with the last
}

func (d Door) start(r *http.Request, client *yr.Client) (any, error) {
	var c Command
	if err := readBody(r, &c); err != nil {
		return nil, err
	}
	if len(c.Argv) == 0 {
		return nil, invalid("argv is empty; name a program")
	}
	v, err := d.find(r)
	if err != nil {
		return nil, err
	}
	box, err := client.InstanceWithID(yr.Python, v.ID.String())
	if err != nil {
		return nil, err
	}
	number, err := call[string](r.Context(), box, "attach", c.Argv, c.Terminal, c.Rows, c.Columns)
	return Started{Sandbox: box.ID(), Number: number}, err
}

func input(r *http.Request, client *yr.Client) (any, error) {
	var in Input
	if err := readBody(r, &in); err != nil {
		return nil, err
	}
	return aboutCommand[int](r, client, "tell", in.Data, in.Close, in.Kill, in.Rows, in.Columns)
}

func output(r *http.Request, client *yr.Client) (any, error) {
	return aboutCommand[Output](r, client, "hear")
}

func aboutCommand[T any](r *http.Request, client *yr.Client, method string, args ...any) (any, error) {
	box, err := client.InstanceWithID(yr.Python, r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	return call[T](r.Context(), box, method, append([]any{r.PathValue("n")}, args...)...)
}
