//go:build race

package socket

// RaceDetector is true in a build with the race detector. A Reader's raw system calls hide from that detector that a
// read comes after the peer's write, so it would report races in tests that have both ends in one process.
const RaceDetector = true
