package actors

import (
	"maps"
	"slices"

	"yr/pkg/yr"
)

// Types do not have a tenant of their own: it is in their Code. The front door reads it there.

// Registered returns all types as they are now. The caller does not change them.
func (a *Actors) Registered() ([]*Type, error) {
	c, err := a.refresh()
	if err != nil {
		return nil, err
	}
	return slices.Collect(maps.Values(c.types)), nil
}

// KnownClass returns the type of a system that is a class, as far as this node knows without asking; nil otherwise.
func (a *Actors) KnownClass(system string) *Type {
	if t := a.catalog.Load().types[yr.Actor{System: system, Name: system}]; t != nil && t.Kind == Class {
		return t
	}
	return nil
}
