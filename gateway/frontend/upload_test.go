package frontend_test

import (
	"bufio"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/inprocess"
	"yr/test/inprocess/servicetest"
)

var buffered = yr.Service{Buffer: new(true)}

// visitor is a connection on which the head of a request to the shop has been sent.
type visitor struct {
	net.Conn
	in *bufio.Reader
	t  *testing.T
}

func (n *node) visit(path string, headers ...string) visitor {
	conn, err := n.client.Transport.(*http.Transport).DialContext(n.t.Context(), "", string(n.Name)+":80")
	require.NoError(n.t, err)
	n.t.Cleanup(func() { _ = conn.Close() })
	v := visitor{conn, bufio.NewReader(conn), n.t}
	v.send(fmt.Sprintf("POST /apps/demo/shop%s HTTP/1.1\r\nHost: a\r\n%s\r\n\r\n", path, strings.Join(headers, "\r\n")))
	return v
}

func (v visitor) send(text string) {
	_, err := io.WriteString(v, text)
	require.NoError(v.t, err)
}

func (v visitor) status() int {
	resp, err := http.ReadResponse(v.in, nil)
	require.NoError(v.t, err)
	_ = resp.Body.Close()
	return resp.StatusCode
}

func TestABodyIsAskedForOnlyAfterTheTokenIsChecked(t *testing.T) {
	n := withShop(t, buffered)
	const expect, length = "Expect: 100-continue", "Content-Length: 5"
	require.Equal(t, http.StatusUnauthorized, n.visit("/", expect, length, withoutToken+": 1").status())
	v := n.visit("/", expect, length)
	require.Equal(t, http.StatusContinue, v.status())
	v.send("photo")
	require.Equal(t, http.StatusOK, v.status())
}

func TestAnUploadHasLimitsOfTime(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		n.Deploy("shop", buffered, servicetest.Code{App: shop})
		began := time.Now()
		require.Equal(t, http.StatusRequestTimeout, n.visit("/", "Content-Length: 100000").status())
		require.Equal(t, time.Minute, time.Since(began))

		v := n.visit("/", "Content-Length: 100000")
		for range 119 {
			advance(30 * time.Second)
			v.send("x")
		}
		advance(30 * time.Second)
		require.Contains(t, fmt.Sprint(n.Member().DrainBlockers()), "upload")
		v.send("x")
		require.Equal(t, http.StatusRequestTimeout, v.status())
	})
}

func TestAMalformedBodyDoesNotReachTheApplication(t *testing.T) {
	v := withShop(t, buffered).visit("/", "Transfer-Encoding: chunked")
	v.send("1\r\nx\r\nno size\r\n")
	require.Equal(t, http.StatusBadRequest, v.status())
}

func TestBodiesStayWholeWithAndWithoutRoom(t *testing.T) {
	n := withShop(t, buffered)
	body := strings.Repeat(rand.Text(), 100_000)
	for range 2 {
		require.True(t, body == decode[received](t, n.post("/apps/demo/shop/", body).ok()).Body)
		require.NoError(t, os.RemoveAll(n.handler.BufferDir))
	}
}

func TestAServiceWithBuffersSwitchesProtocols(t *testing.T) {
	v := withShop(t, buffered).visit("/upgrade", "Connection: Upgrade", "Upgrade: echo")
	require.Equal(t, http.StatusSwitchingProtocols, v.status())
	v.send("ping\n")
	line, _ := v.in.ReadString('\n')
	require.Equal(t, "ping\n", line)
}

func TestABufferedResponseIsSentAsItComesAndMayBreakOff(t *testing.T) {
	n, proceed := newNode(t, servicetest.New(t), "a"), make(chan struct{})
	const size = 1<<20 + 1
	n.Deploy("shop", buffered, servicetest.Code{App: func(*inprocess.Worker) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write(make([]byte, size))
			_ = http.NewResponseController(w).Flush()
			<-proceed
			panic(http.ErrAbortHandler)
		})
	}})
	resp, err := n.client.Do(n.request(http.MethodGet, "/apps/demo/shop/", ""))
	require.NoError(t, err)
	defer resp.Body.Close()
	_, err = io.CopyN(io.Discard, resp.Body, size)
	close(proceed)
	require.NoError(t, err)
	_, err = io.ReadAll(resp.Body)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
}
