//go:build linux && !client

package cli

// What the remote commands use of a node on this machine. client.go replaces this file and find.go.

import (
	"context"

	"yr/agent/launch/cpp"
	"yr/agent/launch/java"
	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/gateway/logs"
	"yr/pkg/edition"
	"yr/pkg/yr"
)

func endedLogs(ctx context.Context, dir, id string, opt client.LogOptions, out *Output) error {
	r := logs.Reader{Dir: dir, Alive: func(string) bool { return false }}
	if !r.Exists(id) {
		return yr.E("logs", yr.InstanceNotFound,
			"the session has ended, and no worker %s left a log in %s; the files there are named runtime-WORKER.out and .err", id, dir)
	}
	req := logs.Request{Worker: id, Stream: httpapi.LogStream(opt.Stream), Tail: opt.Tail}
	return r.Copy(ctx, out.Out, req, func() {})
}

// The SDKs for `yr new cpp` and `yr new java`.
var cppSDK, javaSDK = cpp.InstalledSDK, java.InstalledSDK

// Sentences that depend on whether this machine can run a node.
const (
	clusterAdvice   = "With a cluster from `yr start --master --host 127.0.0.1 --edition " + string(edition.Newest) + "`"
	loggedOutAdvice = "Commands and programs use the node of this machine."
)
