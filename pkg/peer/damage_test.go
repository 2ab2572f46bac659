package peer

import (
	"bytes"
	"io"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/checksum"
	"yr/pkg/yr"
)

// marker is in the payloads of these tests and in no handshake.
const marker = "a payload "

// damagingProxy flips a bit in the first reads that contain the marker.
func damagingProxy(t *testing.T, times int) *proxy {
	x := newProxy(t, "")
	x.set(func() {
		x.damage = func(b []byte) {
			if at := bytes.Index(b, []byte(marker)); at >= 0 && times > 0 {
				b[at] ^= 1
				times--
			}
		}
	})
	return x
}

func TestADamagedChunkIsFetchedAgain(t *testing.T) {
	for _, size := range []int{100, copySize + 1, 3*chunkSize + 100} {
		want := append(noise(1, size), marker+marker...)
		sender := start(t, "b", via(damagingProxy(t, 2)), source(newShelf(t, map[string][]byte{"x": want})))
		before := checksum.Mismatches()
		got, err := fetch(start(t, "a"), sender, "x")
		require.NoError(t, err)
		require.True(t, bytes.Equal(want, got), "%d bytes", size)
		require.Greater(t, checksum.Mismatches(), before)
	}
}

func TestBytesThatAreAlwaysDamagedAreAnError(t *testing.T) {
	objects := newShelf(t, map[string][]byte{"x": []byte(marker)})
	_, err := fetch(start(t, "a"), start(t, "b", via(damagingProxy(t, math.MaxInt)), source(objects)), "x")
	require.Equal(t, yr.Communication, yr.CodeOf(err))
	require.ErrorContains(t, err, "checksum")
}

func TestADamagedRequestDoesNotBringAnotherObject(t *testing.T) {
	objects := newShelf(t, map[string][]byte{marker: []byte("right"), "`" + marker[1:]: []byte("wrong")})
	got, err := fetch(start(t, "a"), start(t, "b", via(damagingProxy(t, 1)), source(objects)), marker)
	require.NoError(t, err)
	require.Equal(t, "right", string(got))
}

func TestADamagedFrameIsSentAgain(t *testing.T) {
	a, b := start(t, "a"), start(t, "b", via(damagingProxy(t, 3)))
	link, _ := join(a, b)
	frames := []string{"first", marker, strings.Repeat(marker, 50_000), "last"}
	say(link, frames...)
	b.expect("a", frames...)
	require.Equal(t, 1, b.freshMeetings("a"))
}

func TestADamagedStreamIsAnError(t *testing.T) {
	a, b := start(t, "a"), start(t, "b", via(damagingProxy(t, 1)))
	listener := b.Listen("test")
	out, err := a.Dial(t.Context(), b.address, "test")
	require.NoError(t, err)
	defer out.Close()
	in, err := listener.Accept()
	require.NoError(t, err)
	defer in.Close()
	_, err = io.WriteString(out, marker)
	require.NoError(t, err)
	got, err := io.ReadAll(in)
	require.ErrorIs(t, err, checksum.ErrMismatch)
	require.Empty(t, got)
}

func TestTheEndOfABlockDoesNotWaitForAPing(t *testing.T) {
	x := newProxy(t, "")
	a, b := prepare(t, "a"), prepare(t, "b", via(x))
	for _, n := range []*node{a, b} {
		n.pace.ping, n.pace.silence = time.Hour, time.Hour
		n.open()
	}
	link, _ := join(a, b)
	frames := []string{"first"}
	say(link, frames...)
	b.expect("a", frames...)
	x.pause()
	for full := false; !full; {
		frames = append(frames, strings.Repeat("x", 10_000))
		say(link, frames[len(frames)-1])
		link.mu.Lock()
		full = link.writing || link.out.sock.buffered()
		link.mu.Unlock()
	}
	x.resume()
	b.expect("a", frames...)
}
