package frontend

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func TestOnlyTheEndpointOfAnMCPStreamGetsTheToken(t *testing.T) {
	for _, marked := range []string{ // a * stands where the token belongs
		"event: endpoint\r\ndata: /messages/?session_id=1*\r\n\r\nevent: message\r\n",
		"event: endpoint\ndata: http://host/messages?a=b&sessionId=1*\n\n",
		"event: endpoint\ndata: /map?city=Oslo\n\n",
		"data: 1\n\nevent: endpoint\ndata: /?session_id=1\n\n",
		"event: endpoint\ndata: /?session_id=",
		"",
	} {
		sent := strings.ReplaceAll(marked, "*", "")
		for _, source := range []io.Reader{iotest.DataErrReader(strings.NewReader(sent)), iotest.OneByteReader(strings.NewReader(sent))} {
			found := false
			stream := &endpointStream{ReadCloser: io.NopCloser(source), token: "t", found: func() { found = true }}
			require.NoError(t, iotest.TestReader(stream, []byte(strings.ReplaceAll(marked, "*", "&yr-affinity=t"))))
			require.Equal(t, sent != marked, found, sent)
		}
	}
}
