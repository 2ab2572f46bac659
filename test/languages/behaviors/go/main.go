// The Go program of test_behaviors.py, which lists the commands. Its arguments are code paths.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"iter"
	"log"
	"os"
	"strconv"
	"strings"

	"yr/sdk/go/yr"
)

func on(place string) yr.InvokeOptions {
	return yr.InvokeOptions{CustomResources: map[string]float64{place: 1}}
}

func here() string                                        { return "build-new on " + os.Getenv("PLACE") }
func where(context.Context) (string, error)               { return here(), nil }
func repeat(_ context.Context, count int) (string, error) { return strings.Repeat("x", count), nil }
func length(_ context.Context, text string) (int, error)  { return len(text), nil }

func relay(ctx context.Context, place string) (string, error) {
	return yr.Func0(yr.FromContext(ctx), where, on(place)).Call(ctx).Get(ctx)
}

func fail(_ context.Context, how string) (string, error) {
	if how == "exit" {
		os.Exit(7)
	}
	return "", errors.New("out of stock")
}

func squares(_ context.Context, count int) (iter.Seq2[int, error], error) {
	return func(yield func(int, error) bool) {
		for i := range count {
			if !yield(i*i, nil) {
				return
			}
		}
	}, nil
}

func logNumber(_ context.Context, path string, number int) (int, error) {
	file, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return 0, err
	}
	_, err = fmt.Fprintln(file, number)
	return number, errors.Join(err, file.Close())
}

type counter struct{ Count int }

func newCounter(context.Context) (*counter, error) { return &counter{}, nil }

func (c *counter) Next(context.Context) (int, error) {
	c.Count++
	return c.Count, nil
}

func (*counter) Save(ctx context.Context) (string, error) {
	return fmt.Sprintf("%d %s", os.Getpid(), here()), yr.SaveState(ctx)
}

type commands struct {
	client  *yr.Client
	counter yr.Handle[counter]
	started []*yr.Ref
	wrapped yr.Future[[]yr.Future[string]]
}

func (c *commands) run(ctx context.Context, verb, first, second string) (_ any, err error) {
	switch verb {
	case "where":
		return yr.Func0(c.client, where, on(first)).Call(ctx).Get(ctx)
	case "foreign":
		symbol := strings.Split(second, ":")
		return yr.Get[string](ctx, c.client.FunctionIn(yr.Language(symbol[0]), symbol[1], symbol[2]).With(on(first)).Call(ctx))
	case "relay":
		return yr.Func1(c.client, relay, on(first)).Call(ctx, second).Get(ctx)
	case "fail":
		return yr.Func1(c.client, fail, on(first)).Call(ctx, second).Get(ctx)
	case "move":
		text := yr.Func1(c.client, repeat, on(first)).Call(ctx, 3_000_000)
		return yr.Func1(c.client, length, on(second)).CallWith(ctx, text).Get(ctx)
	case "squares":
		return c.squares(ctx, first, second)
	case "create":
		options := on(first)
		options.Name, options.Detached, options.RecoverRetryTimes = second, true, 2
		c.counter, err = yr.Create0(ctx, c.client, newCounter, options)
	case "find":
		c.counter, err = yr.Find[counter](ctx, c.client, first)
	case "save":
		return yr.Method0(c.counter, (*counter).Save).Call(ctx).Get(ctx)
	case "next":
		c.started = append(c.started, yr.Method0(c.counter, (*counter).Next).Call(ctx).Ref)
	case "log":
		c.started = append(c.started, yr.Func2(c.client, logNumber, on(first)).Call(ctx, second, len(c.started)).Ref)
	case "collect":
		defer func() { c.started = nil }()
		return yr.GetAll[int](ctx, c.started...)
	case "wrap":
		err = c.wrap(ctx, first)
	case "unwrap":
		return c.unwrap(ctx)
	case "set":
		err = c.client.Data().Set(ctx, first, []byte(second))
	case "get":
		value, err := c.client.Data().Get(ctx, first)
		return string(value), err
	}
	return "", err
}

func (c *commands) squares(ctx context.Context, place, count string) (all []int, _ error) {
	n, _ := strconv.Atoi(count)
	for square, err := range yr.Range(ctx, yr.Func1(c.client, squares, on(place)).Call(ctx, n)) {
		if err != nil {
			return nil, err
		}
		all = append(all, square)
	}
	return all, nil
}

func (c *commands) wrap(ctx context.Context, text string) error {
	inner, err := yr.Put(ctx, c.client, text)
	if err != nil {
		return err
	}
	defer inner.Release()
	c.wrapped, err = yr.Put(ctx, c.client, []yr.Future[string]{inner})
	return err
}

func (c *commands) unwrap(ctx context.Context) (string, error) {
	inner, err := c.wrapped.Get(ctx)
	if err != nil {
		return "", err
	}
	return inner[0].Get(ctx)
}

func main() {
	yr.Register(where, relay, fail, repeat, length, squares, logNumber, newCounter)
	yr.Main(func() {
		ctx := context.Background()
		client, err := yr.Open(ctx, yr.Options{CodePaths: os.Args[1:], Tenant: os.Getenv("YR_TENANT_ID")})
		if err != nil {
			log.Fatal(err)
		}
		defer client.Close()
		c := commands{client: client}
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			words := strings.Fields(in.Text() + " - -")
			answer, err := c.run(ctx, words[0], words[1], words[2])
			if err != nil {
				answer = "error " + strings.ReplaceAll(err.Error(), "\n", " ")
			}
			fmt.Println("=", strings.Trim(fmt.Sprint(answer), "[]"))
		}
	})
}
