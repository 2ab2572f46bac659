// Command clients uses the tasks and the actor of python/bookings.py, and prints what test_task_clients.py expects.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"yr/sdk/go/actors"
	"yr/sdk/go/tasks"
	"yr/sdk/go/yr"
)

type stay struct {
	Until time.Time `json:"until"`
	Price string    `json:"price"`
	Guest string    `json:"guest"`
}

type total struct {
	Cents int `json:"cents"`
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func errorOf[T any](_ T, err error) error { return err }

func code[T any](_ T, err error) int { return int(yr.CodeOf(err)) }

func exists(name string) bool { return errorOf(os.Stat(name)) == nil }

func await(name string) {
	for !exists(name) {
		time.Sleep(10 * time.Millisecond)
	}
}

func main() {
	ctx := context.Background()
	address, remote := strings.CutPrefix(os.Args[1], "http://")
	client := must(yr.Open(ctx, yr.Options{Address: address, Remote: remote}))
	defer client.Close()
	folder := must(os.Getwd())
	own := filepath.Base(folder)

	extend := tasks.Find[stay](client, "hotel", "extend").With(tasks.Options{Key: own})
	first := stay{time.Date(2030, 1, 1, 10, 0, 0, 0, time.UTC), "80.10", "Zoë"}
	run := must(extend.Start(ctx, first))
	fmt.Println("same key", run.ID == must(extend.Start(ctx, first)).ID)
	brief, cancel := context.WithTimeout(ctx, time.Millisecond)
	defer cancel()
	fmt.Println("timeout", errors.Is(errorOf(run.Result(brief)), yr.DeadlineExceeded))
	check(run.SendOnce(ctx, "nights", "k", 1))
	check(run.SendOnce(ctx, "nights", "k", 1))

	divide := tasks.Find[int](client, "hotel", "divide")
	failed, _ := errors.AsType[*tasks.Error](errorOf(must(divide.Start(ctx, 1, 0)).Result(ctx)))
	fmt.Println(failed.State, strings.Contains(failed.Reason, "ZeroDivisionError"))
	fmt.Println("not found", errors.Is(errorOf(tasks.Find[int](client, "hotel", "absent").Start(ctx)), tasks.ErrNotFound))
	fmt.Println("pickled", code(tasks.Attach[int](client, os.Args[2]).Result(ctx)))

	held := must(tasks.Find[struct{}](client, "hotel", "hold").Start(ctx, folder))
	await("reserved")
	check(held.Cancel(ctx))
	await("releasing")
	check(held.Cancel(ctx))
	check(os.WriteFile("canceled twice", []byte(held.ID), 0o600))
	canceled, _ := errors.AsType[*tasks.Error](errorOf(held.Result(ctx)))
	fmt.Println(canceled.State)

	till := actors.Named(client, "Till", own+" ?é")
	raised, _ := errors.AsType[*actors.Error](errorOf(actors.Call[total](ctx, till, "add", -1)))
	fmt.Println("raised", strings.Contains(raised.Error(), "no refunds"))
	fmt.Println("other fields", code(actors.Call[stay](ctx, till, "add", 0)))

	// The daemon crashes during this loop.
	waited := make(chan stay)
	go func() { waited <- must(run.Result(ctx)) }()
	check(os.WriteFile("ready", nil, 0o600))
	await("../loop")
	rounds := 0
	for ; !exists("stop"); rounds++ {
		must(tasks.Find[string](client, "hotel", "count").Start(ctx, own))
		must(actors.Call[total](ctx, till.WithKey(strconv.Itoa(rounds)), "add", 1))
		check(os.WriteFile("round "+strconv.Itoa(rounds), nil, 0o600))
	}
	fmt.Println("once each", must(actors.Call[total](ctx, till.WithKey("read"), "add", 0)).Cents == rounds)
	check(run.Send(ctx, "nights", 2))
	last := <-waited
	fmt.Println(last.Guest == first.Guest, last.Price, last.Until.Format(time.RFC3339))
	check(run.Cancel(ctx))
	fmt.Println(must(run.State(ctx)), code(0, run.Send(ctx, "nights", 1)))
}
