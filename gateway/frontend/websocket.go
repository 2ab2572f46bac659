package frontend

import (
	"encoding/binary"
	"io"
	"net/http"
	"strings"
)

// closeFrame has status 1012, Service Restart, on which clients connect again.
var closeFrame = []byte{0x88, 2, 1012 >> 8, 1012 & 0xff}

func isWebSocket(h http.Header) bool {
	return strings.EqualFold(headerValue(h, "Upgrade"), "websocket")
}

// endWithCloseFrame ensures that a WebSocket's client gets a close frame, even if the server is killed.
func endWithCloseFrame(resp *http.Response) {
	if conn, ok := resp.Body.(io.ReadWriteCloser); ok && resp.StatusCode == http.StatusSwitchingProtocols && isWebSocket(resp.Header) {
		resp.Body = &serverFrames{ReadWriteCloser: conn}
	}
}

// serverFrames tracks the frames that a server sends. If the connection ends between frames and without a close frame, it appends
// a close frame.
type serverFrames struct {
	io.ReadWriteCloser
	header  []byte // of the frame that has begun, while it is incomplete
	payload uint64 // bytes left in the current frame
	closed  bool
	last    []byte // unread bytes of the appended frame
	err     error  // of the connection
}

// Read implements io.Reader.
func (f *serverFrames) Read(p []byte) (n int, _ error) {
	if f.err == nil {
		n, f.err = f.ReadWriteCloser.Read(p)
		f.follow(p[:n])
		if f.err != nil && !f.closed && len(f.header) == 0 && f.payload == 0 {
			f.last = closeFrame
		}
		if n > 0 || f.err == nil {
			return n, nil
		}
	}
	n = copy(p, f.last)
	if len(f.last) == 0 {
		return 0, f.err
	}
	f.last = f.last[n:]
	return n, nil
}

// CloseWrite passes the end of the client's data on, as httputil.ReverseProxy expects.
func (f *serverFrames) CloseWrite() error {
	if half, ok := f.ReadWriteCloser.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return f.Close()
}

func (f *serverFrames) follow(data []byte) {
	for len(data) > 0 {
		if f.payload > 0 {
			skipped := min(f.payload, uint64(len(data)))
			f.payload, data = f.payload-skipped, data[skipped:]
			continue
		}
		f.header, data = append(f.header, data[0]), data[1:]
		if length, complete := payloadLength(f.header); complete {
			f.closed = f.closed || f.header[0]&0x0f == closeFrame[0]&0x0f
			f.header, f.payload = f.header[:0], length
		}
	}
}

// payloadLength reads the header of a frame (RFC 6455, section 5.2). Those of a server have no mask.
func payloadLength(header []byte) (length uint64, complete bool) {
	if len(header) < 2 {
		return 0, false
	}
	length = uint64(header[1] & 0x7f)
	switch {
	case length == 126 && len(header) == 4:
		return uint64(binary.BigEndian.Uint16(header[2:])), true
	case length == 127 && len(header) == 10:
		return binary.BigEndian.Uint64(header[2:]), true
	}
	return length, length < 126
}
