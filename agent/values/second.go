package values

// This node as a second holder. Its copy is a value like those that were written here: it is recorded for the next
// daemon, spills to disk, and stays until the key's primary drops it.

import (
	"yr/agent/keys"
	"yr/pkg/yr"
)

// Replicate implements keys.Values.
func (n *Node[W]) Replicate(c *keys.SecondCopy, done func(second yr.ID, err error)) {
	n.Objects().host.Download(c, func(place yr.Place, err error) {
		var second yr.ID
		if err == nil {
			second, err = n.Objects().CreateWith(SecondCopy, "", c.Key, place, nil)
		}
		if err == nil {
			n.objects.generations[second] = c.Generation
		}
		done(second, err)
	})
}

// mayBeRecorded reports whether an object is a second copy that its key's primary could still add to the record.
func (n *Node[W]) mayBeRecorded(object yr.ID) bool {
	generation, isSecond := n.objects.generations[object]
	return isSecond && generation >= n.Generation()
}
