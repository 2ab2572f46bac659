// Package operator follows the procedures of the manual in an order that a seed draws, while clients use the cluster and
// its nodes fail. DESIGN.md says what it checks.
package operator
