// A worker in Go: a program that a node starts for functions of the language "go" or "program",
// and that speaks frames. It runs one task after the other, and ends when its node's daemon does.
//
// It has the functions add, fail and die, and the class Counter with the method add.
package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

func main() {
	if err := serve(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// worker is this process: what it was told of, and the instance that it hosts, if any.
type worker struct {
	conn    net.Conn
	names   map[uint32]string // of functions and classes, by the agent's number
	counter int
}

func serve() error {
	conn, err := net.Dial("unix", os.Getenv("YR_AGENT_SOCKET")) //nolint:gosec // its node says where
	if err != nil {
		return err
	}
	defer conn.Close()
	w := &worker{conn: conn, names: map[uint32]string{}}
	if _, err := conn.Write(wire.AppendHello(nil, wire.OldestVersion, wire.Version, &wirepb.Hello{
		Role: uint32(yr.RoleWorker), Language: "go", Pid: int64(os.Getpid()),
		WorkerId: []byte(os.Getenv("YR_WORKER_ID")), Token: os.Getenv("YR_WORKER_TOKEN"),
	})); err != nil {
		return err
	}
	for last := uint64(0); ; {
		h, body, err := next(conn)
		if err != nil {
			return err
		}
		switch h.Type {
		case wire.Define:
			var f wirepb.Function
			if err := wire.DecodeMessage(h.Type, body, &f); err != nil {
				return err
			}
			w.names[f.GetNumber()] = f.GetSymbol().GetName()
		case wire.TaskType:
			last = h.Corr
			if err := w.run(h, body); err != nil {
				return err
			}
		case wire.Recall: // tasks behind this one were not read yet
			if _, err := conn.Write(wire.AppendU64(nil, wire.Yield, last, wire.YieldRecalled)); err != nil {
				return err
			}
		case wire.Shutdown:
			return nil
		case wire.Reject:
			return fmt.Errorf("refused: %s", body)
		default: // what this worker has no use for
		}
	}
}

func next(conn io.Reader) (h wire.Header, body []byte, err error) {
	var head [wire.HeaderLen]byte
	if _, err := io.ReadFull(conn, head[:]); err != nil {
		return h, nil, err
	}
	frame := make([]byte, wire.HeaderLen+int(binary.LittleEndian.Uint32(head[:])))
	copy(frame, head[:])
	if _, err := io.ReadFull(conn, frame[wire.HeaderLen:]); err != nil {
		return h, nil, err
	}
	h, body, _, err = wire.Next(frame)
	return h, body, err
}

// run answers a task.
func (w *worker) run(h wire.Header, body []byte) error {
	t, values, _, err := wire.DecodeTask(body)
	if err != nil {
		return err
	}
	var answer []wire.Value
	var result int
	numbers, err := arguments(t.Args, values)
	if err == nil {
		result, err = w.call(h.Flags&wire.Construct != 0, w.names[t.Target], string(t.Method), numbers)
	}
	switch {
	case err != nil:
		answer = []wire.Value{{Kind: wire.Failed, Code: yr.CodeOf(err), Data: []byte(err.Error())}}
	case h.Flags&wire.Construct == 0:
		answer = []wire.Value{{Kind: wire.Inline, Data: packed(result)}}
	}
	_, err = w.conn.Write(wire.AppendResult(nil, h.Corr, t.ID, answer))
	return err
}

func (w *worker) call(construct bool, name, method string, numbers []int) (int, error) {
	sum := 0
	for _, n := range numbers {
		sum += n
	}
	switch {
	case construct && name == "Counter":
		w.counter = sum
	case name == "" && method == "add":
		w.counter += sum
		return w.counter, nil
	case name == "add":
		return sum, nil
	case name == "fail":
		return 0, yr.E("fail", yr.UserException, "%s", strings.Repeat("no ", len(numbers)))
	case name == "die":
		os.Exit(3)
	default:
		return 0, yr.E("call", yr.UserCodeLoad, "this program has no %s%s", name, method)
	}
	return 0, nil
}

// Values of kind 1 (pkg/wire/PROTOCOL.md), as far as they are numbers below 2^16, and arrays of up to 15 of them.

const valueHead = 16

// arguments reads an array. A reference in it stands for the next of the values that came with the task.
func arguments(args []byte, values []wire.Value) (numbers []int, err error) {
	if len(args) == 0 {
		return nil, nil
	}
	if len(args) <= valueHead || args[0] != 1 || args[valueHead]&0xf0 != 0x90 {
		return nil, errors.New("the arguments are no short array of MessagePack")
	}
	for rest := args[valueHead+1:]; len(rest) > 0; {
		if bytes.HasPrefix(rest, reference) {
			n, _, err := number(values[0].Data[valueHead:])
			if err != nil {
				return nil, err
			}
			numbers, values, rest = append(numbers, n), values[1:], rest[len(reference)+yr.IDLen:]
			continue
		}
		var n int
		if n, rest, err = number(rest); err != nil {
			return nil, err
		}
		numbers = append(numbers, n)
	}
	return numbers, nil
}

var reference = []byte{0xc7, yr.IDLen, 1} // an extension of type 1, before the identifier

func number(b []byte) (n int, rest []byte, err error) {
	switch {
	case b[0] <= 0x7f:
		return int(b[0]), b[1:], nil
	case b[0] == 0xcd && len(b) >= 3:
		return int(binary.BigEndian.Uint16(b[1:])), b[3:], nil
	}
	return 0, nil, errors.New("an argument is no small number")
}

func packed(n int) []byte {
	b := make([]byte, valueHead, valueHead+3)
	b[0], b[8] = 1, 3
	return binary.BigEndian.AppendUint16(append(b, 0xcd), uint16(n)) //nolint:gosec // a sum of small numbers
}
