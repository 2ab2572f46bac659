// Package durable keeps Records: durable, replicated, revisioned values.
//
// Store is all that its users need to know. Its implementations are in the package engine, so that a user of the
// interface does not link Pebble, Raft and gRPC.
//
// An Apply that returned without an error is on the disks of a majority. One that
// returned ErrUnknown may have happened or not; after every other error nothing
// has. Reads see every write that was acknowledged before they began.
//
// DESIGN.md tells how it works inside and why.
package durable
