//go:build !linux || client

package cli

// Replaces node.go and find.go in the client, which has no node on its machine.

import (
	"context"

	"yr/gateway/client"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// Sentences that depend on whether this machine can run a node.
const (
	clusterAdvice   = "After `yr login HOST:PORT`"
	loggedOutAdvice = "Commands and programs need `yr login` or an address."
)

// NeedsNode returns the error of a command that the client lacks.
func NeedsNode(command string) error {
	return yr.E(command, yr.ParamInvalid,
		"this needs a node's installation, and nodes run only on Linux; this yr is a client. "+
			"Run it on a Linux machine, and use that cluster from here with `yr login HOST:PORT`")
}

// Find fails, because the client reaches nodes only by address.
func (Where) Find() (*session.File, error) {
	return nil, yr.E("find a cluster", yr.InitConnection,
		"this yr is a client, and nodes run only on Linux; name a cluster with `yr login HOST:PORT` or --address")
}

// FindAlive fails like Find.
func (w Where) FindAlive() (*session.File, error) { return w.Find() }

func endedLogs(context.Context, string, string, client.LogOptions, *Output) error {
	return NeedsNode("read the logs of an ended session")
}

func cppSDK() (string, error) { return "", NeedsNode("yr new cpp") }

func javaSDK() (string, error) { return "", NeedsNode("yr new java") }
