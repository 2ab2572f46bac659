// Counter hosts actors over Spawn's protocol, under `yr actors run`. It says "ready PID PROXY OWN_ADDRESS".
// Its actors count, and "save" does so with a checkpoint; other actions misbehave.
package main

import (
	"fmt"
	"log"
	"net"
	"os"
	"syscall"

	"github.com/valyala/fasthttp"
	"google.golang.org/protobuf/proto"

	pb "yr/gateway/spawn/spawnpb"
	"yr/test/harness/spawner"
)

func main() {
	l, err := net.Listen("tcp", "127.0.0.1:"+os.Getenv("USER_FUNCTION_PORT"))
	if err != nil {
		log.Fatal(err)
	}
	counter := &pb.Definition{Settings: &pb.Settings{
		Kind: pb.Settings_UNNAMED, Stateful: true, Deactivate: &pb.Settings_Strategy{After: &pb.Settings_Span{Ms: 600_000}},
	}}
	for _, action := range []string{"add", "save", "pid", "die", "stop"} {
		counter.Actions = append(counter.Actions, &pb.Text{Text: action})
	}
	system := &pb.Registration_System{Name: spawner.System, Definitions: &pb.Registration_Definitions{ByName: map[string]*pb.Definition{"counter": counter}}}
	proxy := spawner.Caller{Address: "127.0.0.1:" + os.Getenv("PROXY_HTTP_PORT")}
	var answer pb.Accepted
	if err := proxy.Post("/api/v1/system", &pb.Registration{System: system}, &answer); answer.Status.GetCode() != pb.Status_OK {
		log.Fatal(err, &answer)
	}
	fmt.Println("ready", os.Getpid(), proxy.Address, l.Addr())
	log.Fatal(fasthttp.Serve(l, act))
}

func act(c *fasthttp.RequestCtx) {
	var t pb.Turn
	if err := proto.Unmarshal(c.PostBody(), &t); err != nil {
		log.Fatal(err)
	}
	count := spawner.Pack(spawner.Number(t.Context.State) + 1)
	out := &pb.Outcome{Context: &pb.Context{State: count}, Value: count, Checkpoint: t.Action == "save"}
	switch t.Action {
	case "pid":
		out.Value = spawner.Pack(uint64(os.Getpid())) //nolint:gosec // positive
	case "die":
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
	case "stop":
		_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
		select {}
	}
	body, _ := proto.Marshal(out)
	c.Success("application/octet-stream", body)
}
