package sandboxes

import (
	"net/http"

	"yr/gateway/httpapi"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/sandboxes"
)

// Commands in a sandbox. A client starts a command, and polls for output until it ends. No poll waits for more than a second.

func (h Handler) start(r *http.Request, client *yr.Client) (any, error) {
	var c httpapi.SandboxCommand
	if err := readBody(r, &c); err != nil {
		return nil, err
	}
	if len(c.Argv) == 0 {
		return nil, invalid("argv is empty; name a program")
	}
	v, err := h.find(r)
	if err != nil {
		return nil, err
	}
	if v.Class == core.SandboxClass {
		started := &httpapi.CommandRef{}
		err := h.invokeGuest(r, client, v.Name, "attach.start", c, started)
		return httpapi.CommandRef{Sandbox: v.Name, Number: started.Number}, err
	}
	box, err := client.InstanceWithID(yr.Python, v.ID.String())
	if err != nil {
		return nil, err
	}
	number, err := call[string](r.Context(), box, "attach", c.Argv, c.Terminal, c.Rows, c.Columns)
	return httpapi.CommandRef{Sandbox: box.ID(), Number: number}, err
}

func (h Handler) input(r *http.Request, client *yr.Client) (any, error) {
	var in httpapi.CommandInput
	if err := readBody(r, &in); err != nil {
		return nil, err
	}
	if id := r.PathValue("id"); sandboxes.IsID(id) {
		var result struct{ Written int }
		err := h.invokeGuest(r, client, id, "attach.input", guestInput{in, r.PathValue("n")}, &result)
		return min(max(result.Written, 0), len(in.Data)), err
	}
	return callCommand[int](r, client, "tell", in.Data, in.Close, in.Kill, in.Rows, in.Columns)
}

func (h Handler) output(r *http.Request, client *yr.Client) (any, error) {
	if id := r.PathValue("id"); sandboxes.IsID(id) {
		result := &httpapi.CommandOutput{}
		return result, h.invokeGuest(r, client, id, "attach.output", guestInput{Number: r.PathValue("n")}, result)
	}
	return callCommand[httpapi.CommandOutput](r, client, "hear")
}

func callCommand[T any](r *http.Request, client *yr.Client, method string, args ...any) (any, error) {
	box, err := client.InstanceWithID(yr.Python, r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	return call[T](r.Context(), box, method, append([]any{r.PathValue("n")}, args...)...)
}

type guestInput struct {
	httpapi.CommandInput
	Number string `json:"command_id"`
}

func (h Handler) invokeGuest(r *http.Request, client *yr.Client, id, action string, args, into any) error {
	box, err := h.service(r, client).Find(r.Context(), id)
	if err != nil {
		return err
	}
	return box.Invoke(r.Context(), action, args, into)
}
