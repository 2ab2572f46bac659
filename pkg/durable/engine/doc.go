// Package engine has the three implementations of durable.Store, which pass the same tests:
//
//	Group   a voter of a Raft group; it answers while it leads
//	Client  the same from any node, over gRPC; it finds the leader and retries safely
//	Memory  one process, nothing on disk, for the tests of other packages
//
// ../DESIGN.md tells how they work and why.
package engine
