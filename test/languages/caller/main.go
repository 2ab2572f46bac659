// Caller is Go as the caller of C++ and Java, with no registered function: caller ADDRESS CODEPATH...
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"yr/sdk/go/yr"
)

func main() {
	ctx := context.Background()
	client := must(yr.Open(ctx, yr.Options{Address: os.Args[1], CodePaths: os.Args[2:]}))
	defer client.Close()
	count := func(language string, add *yr.Function, class *yr.Class) {
		counter := must(class.Create(ctx, add.Call(ctx, 2, 3)))
		fmt.Println(language, must(yr.Get[int](ctx, client.Function("peer", "bump_"+language).Call(ctx, counter))))
	}
	count("cpp", client.FunctionIn(yr.Cpp, "", "add"), client.ClassIn(yr.Cpp, "", "Counter::create"))
	count("java", client.FunctionIn(yr.Java, "peers.Peer", "add"), client.ClassIn(yr.Java, "peers.Counter", ""))
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
