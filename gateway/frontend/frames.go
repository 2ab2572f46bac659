package frontend

// The format of the fast path to a Python application, whose end is yr/_workloads/services/frames.py. Sizes are 32 bits, little-endian.
//
// A request is the size of its head, the size of its body, the head and the body. The head has one line each for the method,
// the escaped path, the query, the values of appHeader and requestHeader, and every other header's lowercase name and value.
//
// A response is a series of chunks, each preceded by its size. The first chunk has lines for the status and for the headers'
// names and values. The other chunks are the body, and an empty chunk ends it.

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
)

const (
	sizeBytes       = 4
	maxResponseHead = 10 << 20 // as in http.Transport
)

var errResponseHead = errors.New("the head of its response is malformed or too large")

// encodeRequest overwrites b with a request.
//
// hot: once per request.
func encodeRequest(b []byte, r *http.Request, body []byte) []byte {
	b = append(b[:0], make([]byte, 2*sizeBytes)...)
	b = append(b, r.Method...)
	path, query, _ := strings.Cut(r.URL.RequestURI(), "?")
	for _, line := range [...]string{path, query, headerValue(r.Header, appHeader), headerValue(r.Header, requestHeader), "host", r.Host} {
		b = appendLine(b, line)
	}
	for name, values := range r.Header {
		if name == appHeader || name == requestHeader {
			continue
		}
		for _, value := range values {
			b = append(b, '\n')
			for _, c := range []byte(name) {
				if 'A' <= c && c <= 'Z' {
					c += 'a' - 'A'
				}
				b = append(b, c)
			}
			b = appendLine(b, value)
		}
	}
	binary.LittleEndian.PutUint32(b, uint32(len(b)-2*sizeBytes))    //nolint:gosec // the server limits headers
	binary.LittleEndian.PutUint32(b[sizeBytes:], uint32(len(body))) //nolint:gosec // at most smallBody
	return append(b, body...)
}

func appendLine(b []byte, line string) []byte {
	return append(append(b, '\n'), strings.ReplaceAll(line, "\n", " ")...)
}

// readResponse reads the head of a response, and leaves the rest to its Body.
//
// hot: once per request.
func readResponse(in *bufio.Reader) (*http.Response, error) {
	size, err := readSize(in)
	if err != nil {
		return nil, err
	}
	if size > maxResponseHead {
		return nil, errResponseHead
	}
	head := make([]byte, size)
	if _, err := io.ReadFull(in, head); err != nil {
		return nil, err
	}
	lines := strings.Split(string(head), "\n")
	status, _ := strconv.Atoi(lines[0])
	if status < http.StatusOK || status > 599 || len(lines)%2 == 0 {
		return nil, errResponseHead
	}
	header := http.Header{}
	for i := 1; i < len(lines); i += 2 {
		name := http.CanonicalHeaderKey(lines[i])
		if earlier := header[name]; earlier != nil {
			header[name] = append(earlier, lines[i+1])
		} else {
			header[name] = lines[i+1 : i+2 : i+2]
		}
	}
	return &http.Response{StatusCode: status, Header: header, Body: &chunkReader{in: in}}, nil
}

func readSize(in *bufio.Reader) (int, error) {
	b, err := in.Peek(sizeBytes)
	if err != nil {
		return 0, unexpectedEOF(err)
	}
	size := int(binary.LittleEndian.Uint32(b))
	_, err = in.Discard(sizeBytes)
	return size, err
}

// unexpectedEOF keeps a closed connection from looking like the end of a body.
func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// chunkReader is the body of a response. It must not be read after io.EOF.
type chunkReader struct {
	in   *bufio.Reader
	left int // bytes of the current chunk
}

// Read implements io.Reader.
func (c *chunkReader) Read(p []byte) (n int, err error) {
	if c.left == 0 {
		if c.left, err = readSize(c.in); err != nil {
			return 0, err
		}
		if c.left == 0 {
			return 0, io.EOF
		}
	}
	n, err = c.in.Read(p[:min(len(p), c.left)])
	c.left -= n
	return n, unexpectedEOF(err)
}

// Close implements io.Closer.
func (*chunkReader) Close() error { return nil }
