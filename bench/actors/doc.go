// Package actors measures virtual actors through Spawn's protocol: make bench-actors.
package actors
