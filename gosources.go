package main

import "embed"

// goSources are the Go SDK and the packages that it imports, for `yr new go`. Only a package in the repository's root
// can embed them all.
//
//go:embed go.mod go.sum LICENSE sdk/go
//go:embed pkg/checksum/*.go pkg/code/*.go pkg/discovery/*.go pkg/edition/*.go pkg/httpclient/*.go pkg/portable/*.go
//go:embed pkg/retry/*.go pkg/socket/*.go pkg/suspend/*.go pkg/telemetry/tracectx/*.go pkg/wire/*.go
//go:embed pkg/wire/wirepb/*.go pkg/yr/*.go examples/go/squares/*.go
var goSources embed.FS
