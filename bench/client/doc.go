// Package client measures calls of Go and Python functions from a Go program, beside an echo
// between two Go processes: `make bench-go`.
package client
