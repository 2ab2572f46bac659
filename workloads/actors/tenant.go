package actors

import (
	"maps"
	"slices"

	"yr/pkg/yr"
)

// A type's tenant is part of its Code. These methods let the gateway read it.

// Registered returns all current types. The caller must not modify them.
func (a *Actors) Registered() ([]*Type, error) {
	c, err := a.refresh()
	if err != nil {
		return nil, err
	}
	return slices.Collect(maps.Values(c.types)), nil
}

// KnownClass returns a system's class from the cached catalog, or nil.
func (a *Actors) KnownClass(system string) *Type {
	if t := a.catalog.Load().types[yr.Actor{System: system, Name: system}]; t != nil && t.Kind == Class {
		return t
	}
	return nil
}
