package datasystem

// The saved state of an instance: a hidden key, which the node keeps as long as the instance. Its value has the head
// that the other SDKs write, and always includes the state.

import (
	"bytes"
	"context"
	"encoding/binary"
	"time"

	"yr/pkg/checksum"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

const (
	stateHeadLen = 20
	stateVersion = 1
	stateInHead  = 255                 // in place of the number of a key with pieces
	stateTTL     = 30 * 24 * time.Hour // the node renews it
)

func stateHead(state []byte) []byte {
	head := binary.LittleEndian.AppendUint32([]byte{stateVersion, stateInHead, 0, 0}, checksum.Update(0, state))
	return append(binary.LittleEndian.AppendUint64(head, uint64(len(state))), 0, 0, 0, 0)
}

// hidden returns a client whose Set and Get use the keys that programs cannot name.
func (c *Client) hidden() *Client {
	hidden := &Client{session: c.session, views: c.views, keyFlags: wire.KeyHidden}
	hidden.warned.Store(true) // the node writes these keys through without a second level, too
	return hidden
}

// SaveState is for workers; programs call [yr/sdk/go/yr.SaveState].
func (c *Client) SaveState(ctx context.Context, instance yr.ID, state []byte) error {
	return c.hidden().Set(ctx, "state/"+instance.String(), append(stateHead(state), state...), Mode(WriteThrough), TTL(stateTTL))
}

// LoadState returns what SaveState has saved, or fails with [ErrNotFound].
func (c *Client) LoadState(ctx context.Context, instance yr.ID) ([]byte, error) {
	value, err := c.hidden().Get(ctx, "state/"+instance.String())
	if err != nil {
		return nil, err
	}
	if len(value) < stateHeadLen || !bytes.HasPrefix(value, stateHead(value[stateHeadLen:])) {
		return nil, yr.E("load state", yr.Deserialization, "the state of %s is damaged, or is from a newer version of yr", instance)
	}
	return value[stateHeadLen:], nil
}

// flagsOffset is the place of the flags in a frame.
const flagsOffset = 5

// endKeys completes a request about the client's keys.
func (c *Client) endKeys(dst []byte, at int) []byte {
	dst[at+flagsOffset] |= c.keyFlags
	return wire.EndKeys(dst, at)
}
