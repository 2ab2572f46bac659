// Package mixed runs generated programs that use all features at once on real nodes with small stores, while those
// nodes fail. DESIGN.md says what it checks.
package mixed
