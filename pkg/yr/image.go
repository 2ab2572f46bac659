package yr

import "time"

// ShortDigestLen is the length of "sha256:" and twelve digits, to which lists cut a digest.
const ShortDigestLen = 19

// ImageView shows an image in a node's cache.
type ImageView struct {
	Node       Node      `json:"node"`
	Digest     string    `json:"digest"`
	References []string  `json:"references,omitempty"`
	Size       int64     `json:"size"`  // unpacked, in bytes
	Users      int       `json:"users"` // containers and sandboxes that need it
	LastUsed   time.Time `json:"last_used"`
}
