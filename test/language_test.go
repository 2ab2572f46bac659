package test

import (
	"encoding/binary"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/test/harness"
)

// driver is a program in no language that the node has workers for: it speaks frames.
type driver struct {
	t      *testing.T
	conn   net.Conn
	prefix yr.Prefix
	calls  uint64
	number uint32
}

func newDriver(t *testing.T, c *harness.Cluster, edit ...func(*wirepb.Hello)) *driver {
	t.Helper()
	conn, err := net.Dial("unix", c.Session.Socket)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(harness.Patience)))
	d := &driver{t: t, conn: conn}
	h := hello(edit...)
	d.prefix = yr.Prefix([]byte(h.GetPrefix()))
	d.send(wire.AppendHello(nil, wire.OldestVersion, wire.Version, h))
	d.await(wire.Welcome)
	return d
}

func (d *driver) send(frame []byte) {
	d.t.Helper()
	_, err := d.conn.Write(frame)
	require.NoError(d.t, err)
}

// await returns the body of the next frame of that kind.
func (d *driver) await(kind wire.Type) []byte {
	d.t.Helper()
	for {
		var head [wire.HeaderLen]byte
		_, err := io.ReadFull(d.conn, head[:])
		require.NoError(d.t, err)
		body := make([]byte, binary.LittleEndian.Uint32(head[:]))
		_, err = io.ReadFull(d.conn, body)
		require.NoError(d.t, err)
		switch wire.Type(head[4]) {
		case kind:
			return body
		case wire.Reject:
			_, text := refusal(d.t, body)
			d.t.Fatalf("refused: %s", text)
		default:
		}
	}
}

// define gives a function a number.
func (d *driver) define(f *wirepb.Function) uint32 {
	d.t.Helper()
	d.number++
	f = proto.CloneOf(f)
	f.Number = d.number
	d.send(wire.AppendMessage(nil, wire.Define, 0, f))
	return d.number
}

// call calls a function, or a method of an instance, with MessagePack; the outcome is that of the first result.
func (d *driver) call(target uint32, method string, arguments ...byte) wire.Value {
	d.t.Helper()
	d.calls++
	id := d.prefix.ID(d.calls)
	d.send(wire.AppendCall(nil, 0, &wire.Call{ID: id, Target: target, Returns: 1, Method: []byte(method), Args: packed(arguments...)}))
	for {
		got, values, _, err := wire.DecodeResult(d.await(wire.ResultType), nil)
		require.NoError(d.t, err)
		if got == id {
			return values[0]
		}
	}
}

// packed is a value of kind 1 of pkg/wire/PROTOCOL.md.
func packed(messagePack ...byte) []byte {
	b := make([]byte, 16, 16+len(messagePack))
	b[0], b[8] = 1, byte(len(messagePack)) //nolint:gosec // short
	return append(b, messagePack...)
}

// mustFail expects an error of that code whose text has the words.
func mustFail(t *testing.T, v wire.Value, code yr.Code, words ...string) {
	t.Helper()
	require.Equal(t, wire.Failed, v.Kind)
	require.Equal(t, code, v.Code, "%s", v.Data)
	require.False(t, v.Serialized, "other languages cannot read a pickle")
	for _, w := range words {
		require.Contains(t, string(v.Data), w)
	}
}

const shop = `
import yr

def total(prices, discount=0):
    return sum(prices) - discount

def nothing():
    pass

def pair():
    return "a", 2.5

def broken(what):
    raise KeyError(what)

def odd():
    return object()

@yr.invoke
def decorated(x):
    return yr.get(decorated.invoke(x - 1)) + 1 if x else 0

class Cart:
    def __init__(self, owner):
        self.owner, self.items = owner, []

    def add(self, item):
        self.items.append(item)
        return len(self.items)

    @staticmethod
    def limit():
        return 7
`

func TestPythonIsCalledByNameFromAnotherLanguage(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	code := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(code, "shop.py"), []byte(shop), 0o600))
	d := newDriver(t, c, func(h *wirepb.Hello) { h.CodePaths = []string{code} })
	python := func(name string) uint32 {
		return d.define(&wirepb.Function{Language: "python", Symbol: &wirepb.Symbol{Module: "shop", Name: name}})
	}

	require.Equal(t, packed(5), d.call(python("total"), "", 0x91, 0x92, 2, 3).Data)    // [[2, 3]]
	require.Equal(t, packed(4), d.call(python("total"), "", 0x92, 0x92, 2, 3, 1).Data) // [[2, 3], 1]
	require.Equal(t, packed(0xc0), d.call(python("nothing"), "", 0x90).Data)
	require.Equal(t, packed(0x92, 0xa1, 'a', 0xcb, 0x40, 0x04, 0, 0, 0, 0, 0, 0), d.call(python("pair"), "", 0x90).Data)
	require.Equal(t, packed(7), d.call(python("Cart.limit"), "", 0x90).Data)
	require.Equal(t, packed(3), d.call(python("decorated"), "", 0x91, 3).Data, "it calls itself as Python does")

	mustFail(t, d.call(python("broken"), "", 0x91, 0xa1, 'x'), yr.UserException, "KeyError: 'x'\n", "shop.py")
	mustFail(t, d.call(python("odd"), "", 0x90), yr.Internal, "object", "another language")
	mustFail(t, d.call(python("missing"), "", 0x90), yr.UserCodeLoad, "shop.missing", "AttributeError")
	elsewhere := d.define(&wirepb.Function{Language: "python", Symbol: &wirepb.Symbol{Module: "nowhere", Name: "f"}})
	mustFail(t, d.call(elsewhere, "", 0x90), yr.UserCodeLoad, "nowhere.f", "importable")

	id := d.prefix.ID(1 << 20)
	d.number++
	d.send(wire.AppendMessage(nil, wire.Create, 0, &wirepb.Create{
		Number: d.number, InstanceId: id[:], Language: "python", Symbol: &wirepb.Symbol{Module: "shop", Name: "Cart"}, Args: packed(0x91, 0xa1, 'o'),
	}))
	cart := d.number
	require.Equal(t, packed(1), d.call(cart, "add", 0x91, 1).Data)
	require.Equal(t, packed(2), d.call(cart, "add", 0x91, 1).Data)
	mustFail(t, d.call(cart, "remove", 0x90), yr.UserException, "AttributeError", "remove")
	d.send(wire.AppendEmpty(nil, wire.Goodbye, 1))
	d.await(wire.Done)
}

// services is a services file with a function whose workers are the program of test/worker, and one in Python.
func services(t *testing.T) string {
	t.Helper()
	code := t.TempDir()
	require.NoError(t, os.Symlink(harness.Build(t, "yr/test/worker"), filepath.Join(code, "calculator")))
	path := filepath.Join(t.TempDir(), "services.yaml")
	require.NoError(t, os.WriteFile(filepath.Join(code, "shop.py"), []byte(shop), 0o600))
	text := `
- service: shop
  kind: yrlib
  functions:
    calculator: {runtime: go1.26, handler: calculator, cpu: 500, memory: 500, codePath: ` + code + `}
    cart: {runtime: python3.9, cpu: 500, memory: 500, codePath: ` + code + `}
`
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

const (
	calculator = "sn:cn:yrk:default:function:0-shop-calculator:$latest"
	cart       = "sn:cn:yrk:default:function:0-shop-cart:$latest"
)

func TestAProgramInGoIsAWorker(t *testing.T) {
	t.Parallel()
	c := harness.New(t)
	c.MustStart("-p", services(t))
	d := newDriver(t, c)
	golang := func(name string, retries uint32) uint32 {
		return d.define(&wirepb.Function{
			Language: "go", Symbol: &wirepb.Symbol{Name: name}, Options: &wirepb.Options{Function: calculator, RetryTimes: retries},
		})
	}
	number := func(n byte) []byte { return packed(0xcd, 0, n) }
	for n := range byte(100) {
		require.Equal(t, number(n+2), d.call(golang("add", 0), "", 0x92, n, 2).Data)
	}
	mustFail(t, d.call(golang("fail", 0), "", 0x91, 1), yr.UserException, "no")
	mustFail(t, d.call(golang("missing", 0), "", 0x90), yr.UserCodeLoad, "no missing")
	mustFail(t, d.call(golang("die", 0), "", 0x90), yr.WorkerLost, "exit code 3")
	require.Equal(t, number(3), d.call(golang("add", 0), "", 0x92, 1, 2).Data, "others go on")

	id := d.prefix.ID(1 << 20)
	d.number++
	d.send(wire.AppendMessage(nil, wire.Create, 0, &wirepb.Create{
		Number: d.number, InstanceId: id[:], Language: "go", Symbol: &wirepb.Symbol{Name: "Counter"},
		Options: &wirepb.Options{Function: calculator}, Args: packed(0x91, 5),
	}))
	counter := d.number
	require.Equal(t, number(6), d.call(counter, "add", 0x91, 1).Data)
	require.Equal(t, number(8), d.call(counter, "add", 0x91, 2).Data)

	nobody := d.define(&wirepb.Function{Language: "cobol", Symbol: &wirepb.Symbol{Name: "Square"}})
	mustFail(t, d.call(nobody, "", 0x91, 2), yr.UserCodeLoad, `language "cobol"`, "this node has no workers for it", "python")
	unsaid := d.define(&wirepb.Function{Language: "program", Symbol: &wirepb.Symbol{Name: "add"}})
	mustFail(t, d.call(unsaid, "", 0x90), yr.ParamInvalid, "does not say which program")

	python := func(name, function string) uint32 {
		return d.define(&wirepb.Function{
			Language: "python", Symbol: &wirepb.Symbol{Module: "shop", Name: name}, Options: &wirepb.Options{Function: function},
		})
	}
	require.Equal(t, packed(3), d.call(python("decorated", cart), "", 0x91, 3).Data, "the module of what it calls is found where its own is")
	mustFail(t, d.call(python("total", calculator), "", 0x90), yr.ParamInvalid, "shop.total", "python", "go1.26")
	d.send(wire.AppendEmpty(nil, wire.Goodbye, 1))
	d.await(wire.Done)
}

func TestPythonCallsAProgramInGo(t *testing.T) {
	t.Parallel()
	c := harness.New(t)
	c.MustStart("-p", services(t))
	require.Contains(t, c.Run(`
yr.init()
urn = "`+calculator+`"
add = yr.go_function("add", urn)
assert yr.get(add.invoke(3, add.invoke(1, 1))) == 5, "a reference is replaced by its value"

counter = yr.go_instance_class("Counter", urn).invoke(5)
assert yr.get([counter.add.invoke(1), counter.add.invoke(2)]) == [6, 8]
counter.terminate(is_sync=True)

with fails(yr.exception.YRInvokeError, "no"):
    yr.get(yr.go_function("fail", urn).invoke(1))
with fails(RuntimeError, "1001", "called as code in cpp", "run go1"):
    yr.get(yr.cpp_function("Square", urn).invoke(2))
with fails(TypeError, "a set cannot be passed to another language"):
    add.invoke({1})
say("done")
`), "done")
}
