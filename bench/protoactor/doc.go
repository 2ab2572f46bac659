// Package protoactor holds main.go, the peer of `make bench-actors`, which bench/protoactor.sh builds.
// It is left out of every other build, so that it is no dependency of yr.
package protoactor
