//go:build !linux

package space

// Only a node reserves space, and nodes run on Linux.

func growBallast(string) {}

func allocateAhead(string) {}
