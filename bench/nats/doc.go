// Package nats holds a program that compares streams with NATS and Kafka, which
// bench/streams.sh builds. It is left out of every other build, so that a peer of a
// benchmark is no dependency of yr.
package nats
