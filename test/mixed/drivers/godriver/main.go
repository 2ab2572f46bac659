// Command godriver is the Go program of the mixed test. Its workers are those of the C++ program.
// programs/native.py describes the commands.
package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	core "yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/sdk/go/yr"
)

const timeout = 2 * time.Minute

var (
	client *yr.Client
	data   *datasystem.Client
	kept   sync.Map // see named
)

// unlimited is the context of calls. Their deadlines are dates, and the test steps only the daemon's clock.
var unlimited = context.Background()

// named returns what the commands keep under a name. Each name belongs to one step.
func named[T any](name string) *T {
	value, _ := kept.LoadOrStore(fmt.Sprintf("%T %s", new(T), name), new(T))
	return value.(*T)
}

// Each argument has the paths of two pipes, which one goroutine serves.
func main() {
	var all sync.WaitGroup
	for _, paths := range os.Args[1:] {
		all.Go(func() { serve(strings.Split(paths, ",")) })
	}
	all.Wait()
}

func serve(paths []string) {
	commands, err := os.Open(paths[0]) //nolint:gosec // the test names its pipes
	if err != nil {
		log.Fatal(err)
	}
	for lines := bufio.NewScanner(commands); lines.Scan(); {
		response := strings.ReplaceAll(respond(strings.Fields(lines.Text())), "\n", " ")
		if err := os.WriteFile(paths[1], []byte(response+"\n"), 0); err != nil { //nolint:gosec // likewise
			log.Fatal(err)
		}
	}
}

func respond(command []string) string {
	subjects := map[string]func(ctx context.Context, verb, name string, args []string) (string, error){
		"session": onSession, "object": onObject, "instance": onInstance, "worker": onWorker,
		"key": onKey, "client": onKey, "producer": onProducer, "consumer": onConsumer,
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	text, err := subjects[command[0]](ctx, command[1], command[2], command[3:])
	switch {
	case ctx.Err() != nil:
		return fmt.Sprint("4005 the command hangs: ", err)
	case err != nil:
		return fmt.Sprintf("%d %v", yr.CodeOf(err), err)
	}
	return "ok " + text
}

func onSession(ctx context.Context, verb, tenant string, _ []string) (_ string, err error) {
	if verb == "close" {
		return "", client.Close()
	}
	client, err = yr.Open(ctx, yr.Options{
		Socket: os.Getenv("YR_AGENT_SOCKET"), Tenant: tenant, Token: os.Getenv("YR_JWT_TOKEN"),
		CodePaths: []string{os.Getenv("TEST_CPP_LIBRARY")}, Env: map[string]string{"YR_CPP_SDK": os.Getenv("YR_CPP_SDK")},
	})
	if err == nil {
		data = client.Data()
	}
	return "", err
}

func preferring(node string, retries int) yr.InvokeOptions {
	rules := []yr.Affinity{{Tests: []yr.LabelTest{{Key: "node", Values: []string{node}}}}}
	return yr.InvokeOptions{CPU: 300, Memory: 128, ScheduleTimeout: timeout, RetryTimes: retries, Affinities: rules}
}

func onObject(ctx context.Context, verb, label string, args []string) (_ string, err error) {
	switch ref := named[*yr.Ref](label); verb {
	case "put":
		*ref, err = client.Put(ctx, valueOf(label))
	case "derive":
		derive := client.FunctionIn(yr.Cpp, "", "Derive").With(preferring(args[0], 10))
		*ref = derive.Call(unlimited, label, args[1], *named[*yr.Ref](args[1]))
	case "get":
		return identify(yr.Get[[]byte](ctx, *ref))
	case "drop":
		(*ref).Release()
	}
	return "", err
}

func onInstance(ctx context.Context, verb, name string, args []string) (_ string, err error) {
	switch holder := named[*yr.Instance](name); verb {
	case "create":
		*holder, err = client.ClassIn(yr.Cpp, "", "Holder::Create").With(preferring(args[0], 0)).Create(ctx, name)
	case "add":
		*named[*yr.Ref](args[0]) = (*holder).Call(unlimited, "Add", args[0], valueOf(args[0]))
	case "answer":
		return yr.Get[string](ctx, *named[*yr.Ref](args[0]))
	case "run":
		return yr.Get[string](ctx, (*holder).Call(unlimited, "Run", args))
	case "terminate":
		err = (*holder).Terminate(ctx)
	}
	return "", err
}

func onWorker(ctx context.Context, node, step string, command []string) (string, error) {
	worker := client.FunctionIn(yr.Cpp, "", "RespondInWorker").With(preferring(node, 0))
	return yr.Get[string](ctx, worker.Call(unlimited, step, command))
}

func onKey(ctx context.Context, verb, name string, args []string) (_ string, err error) {
	switch verb {
	case "open":
		data, err = datasystem.Dial(ctx, datasystem.Options{Address: name + ":31501"})
	case "get":
		return identify(data.Get(ctx, name))
	case "set":
		err = data.Set(ctx, name, valueOf(args[0]))
	case "store":
		err = data.Set(ctx, name, valueOf(args[0]), datasystem.Mode(core.WriteThrough))
	case "delete":
		err = data.Delete(ctx, name)
	case "close":
		err = data.Close()
	}
	return "", err
}

func onProducer(ctx context.Context, verb, stream string, args []string) (_ string, err error) {
	switch producer := named[*datasystem.Producer](stream); verb {
	case "open":
		*producer, err = data.Producer(ctx, stream, datasystem.StreamOptions{
			PageSize: 128 << 10, MaxSize: 1 << 20,
			Durable: slices.Contains(args, "durable"), Replicated: slices.Contains(args, "replicated"),
		})
	case "send":
		err = (*producer).Send(ctx, valueOf(args[0]))
	case "flush":
		err = (*producer).Flush(ctx)
	case "close":
		err = (*producer).Close()
	case "delete":
		err = data.DeleteStream(ctx, stream)
	}
	return "", err
}

func onConsumer(ctx context.Context, verb, stream string, args []string) (_ string, err error) {
	switch consumer := named[*datasystem.Consumer](stream); verb {
	case "open":
		open := data.Consumer
		if slices.Contains(args, "persistent") {
			open = data.PersistentConsumer
		}
		*consumer, err = open(ctx, stream, "reader")
	case "receive":
		return receive(ctx, *consumer)
	case "close":
		err = (*consumer).Close()
	}
	return "", err
}

func receive(ctx context.Context, consumer *datasystem.Consumer) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
	defer cancel()
	elements, err := consumer.Receive(ctx, 1, 100)
	var labels []string
	for _, element := range elements {
		label, wrong := identify(element.Data, nil)
		labels, err = append(labels, label), errors.Join(err, wrong, consumer.Ack(element.ID))
	}
	return strings.Join(labels, " "), err
}

// valueOf is the function make of programs/labels.py.
func valueOf(label string) (value []byte) {
	const block = 4096
	size, _ := strconv.Atoi(label[strings.LastIndexByte(label, ':')+1:])
	for len(value) < size {
		mark := fmt.Appendf(nil, "%s@%d ", label, len(value))
		value = append(value, bytes.Repeat(mark, block/len(mark)+1)[:block]...)
	}
	return value[:size]
}

// identify checks every byte of what a read has returned, and returns its label.
func identify(value []byte, err error) (string, error) {
	if errors.Is(err, datasystem.ErrNotFound) {
		return "absent", nil
	}
	label, _, _ := bytes.Cut(value, []byte("@"))
	if err == nil && !bytes.Equal(value, valueOf(string(label))) {
		err = fmt.Errorf("WRONG RESULT: %d bytes: %.128q", len(value), value)
	}
	return string(label), err
}
