//go:build !linux

package session

// cannotShrink reports false, because only Linux has seals.
func cannotShrink(int) bool { return false }
