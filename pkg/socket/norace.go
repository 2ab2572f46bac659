//go:build !race

package socket

// RaceDetector is true in a build with the race detector.
const RaceDetector = false
