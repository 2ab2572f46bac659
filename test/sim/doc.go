// Package sim runs whole clusters in one process on virtual time, injects seeded faults, and checks what the
// cluster has acknowledged. The daemons are the real ones; only their daemon.Host is simulated.
// DESIGN.md describes the model and how to debug a failure.
package sim
