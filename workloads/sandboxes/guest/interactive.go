package guest

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/http"
	"time"

	"github.com/gorilla/websocket"
)

// Commands whose output is streamed: terminals over a WebSocket, and the actions attach.* of `yrcli exec`.

const pollTimeout = time.Second

// attachment is a process that blocks until its output is taken.
type attachment struct {
	*process
	stdout, stderr chunks
}

type chunks chan []byte

func (c chunks) Write(p []byte) (int, error) {
	c <- bytes.Clone(p)
	return len(p), nil
}

func (g *guest) startAttached(a *arguments) (c *attachment, err error) {
	c = &attachment{stdout: make(chunks), stderr: make(chunks)}
	c.process, err = g.children.start(a, c.stdout, c.stderr)
	return c, err
}

// next returns the next output or the exit code, or nothing after pollTimeout.
func (c *attachment) next() result {
	select {
	case data := <-c.stdout:
		return result{"stdout": data}
	case data := <-c.stderr:
		return result{"stderr": data}
	case <-c.done:
		return result{"exit_code": c.code}
	case <-time.After(pollTimeout):
		return nil
	}
}

// abandon kills the process if it still runs, and discards its output.
func (c *attachment) abandon() {
	for !await(c.done, 0) {
		c.kill()
		c.next()
	}
}

func (g *guest) attach(a *arguments) (result, error) {
	c, err := g.startAttached(a)
	if err != nil {
		return nil, err
	}
	id := rand.Text()
	g.attached.Store(id, c)
	go func() {
		if !await(c.exited, a.timeout()) {
			c.killAll()
		}
	}()
	return result{"number": id}, nil
}

func (g *guest) attachedInput(a *arguments) (result, error) {
	found, _ := g.attached.Load(a.CommandID)
	c, ok := found.(*attachment)
	if !ok {
		return nil, errNoCommand
	}
	if a.Kill {
		g.attached.Delete(a.CommandID)
		c.killAll()
		c.abandon()
	}
	c.resize(a.Rows, a.Columns)
	data, err := base64.StdEncoding.DecodeString(a.Data)
	_ = c.input.SetWriteDeadline(time.Now().Add(pollTimeout))
	n, _ := c.input.Write(data) // the client sends the rest again
	if a.Close && n == len(data) {
		c.closeInput()
	}
	return result{"written": n}, err
}

func (g *guest) attachedOutput(a *arguments) (result, error) {
	c, ok := g.attached.Load(a.CommandID)
	if !ok {
		return nil, errNoCommand
	}
	v := c.(*attachment).next()
	if v["exit_code"] != nil {
		g.attached.Delete(a.CommandID)
	}
	return v, nil
}

// terminal speaks the protocol sandbox.pty.v1.
func (g *guest) terminal(w http.ResponseWriter, r *http.Request) {
	socket, err := new(websocket.Upgrader).Upgrade(w, r, nil)
	if err != nil {
		return
	}
	defer socket.Close()
	query, id := r.URL.Query(), rand.Text()
	send := func(event result) {
		event["version"], event["session_id"] = 1, id
		_ = socket.WriteJSON(event)
	}
	a := &arguments{Terminal: "xterm-256color", Argv: []string{usableShell(query.Get("command"))}}
	if words := query["command"]; len(words) > 1 {
		a.Argv = append(a.Argv, words[1:]...)
	}
	_, _ = fmt.Sscan(query.Get("rows")+" "+query.Get("cols"), &a.Rows, &a.Columns)
	c, err := g.startAttached(a)
	if err != nil {
		send(result{"type": "error", "message": err.Error()})
		return
	}
	send(result{"type": "started"})
	closed := make(chan struct{})
	go func() {
		c.readTerminalInput(socket)
		c.abandon()
		close(closed)
	}()
	for {
		select {
		case data := <-c.stdout:
			_ = socket.WriteMessage(websocket.BinaryMessage, data)
		case <-c.done:
			send(result{"type": "exited", "exit_code": c.code})
			await(closed, inputTimeout)
			return
		}
	}
}

func (c *attachment) readTerminalInput(socket *websocket.Conn) {
	for {
		var rows, columns uint16
		switch kind, data, err := socket.ReadMessage(); {
		case err != nil:
			return
		case kind == websocket.BinaryMessage:
			_, _ = c.input.Write(data)
		case string(data) == "STDIN_EOF":
			c.closeInput()
		default:
			_, _ = fmt.Sscanf(string(data), "RESIZE:%d:%d", &columns, &rows)
			c.resize(rows, columns)
		}
	}
}
