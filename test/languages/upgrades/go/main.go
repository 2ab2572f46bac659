// The Go program of test_upgrades.py, which describes its commands.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"yr/sdk/go/yr"
)

func NewBook(context.Context) (*Book, error) {
	if os.Getenv("MODE") == "fail" {
		return nil, errors.New("no database")
	}
	return newBook(), nil
}

func (b *Book) Pid(context.Context) (string, error) { return fmt.Sprint(os.Getpid()), nil }

func main() {
	yr.Register(NewBook)
	yr.Main(func() {
		ctx := context.Background()
		client, err := yr.Open(ctx, yr.Options{})
		if err != nil {
			panic(err)
		}
		defer client.Close()
		var book yr.Handle[Book]
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			answer, words := "ok", strings.Fields(lines.Text())
			switch words[0] {
			case "open":
				options := yr.InvokeOptions{Name: words[1], Detached: true, RecoverRetryTimes: 1, Upgrade: words[2] != "plain"}
				options.EnvVars = map[string]string{"MODE": words[2]}
				book, err = yr.Create0(ctx, client, NewBook, options)
			case "find":
				book, err = yr.Find[Book](ctx, client, words[1])
			case "end":
				err = book.Terminate(ctx)
			default:
				answer, err = yr.Get[string](ctx, book.Call(ctx, words[0]))
			}
			if err != nil {
				answer = strings.ReplaceAll(err.Error(), "\n", " ")
			}
			fmt.Println("=", answer)
		}
	})
}
