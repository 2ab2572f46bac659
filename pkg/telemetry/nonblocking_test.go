package telemetry

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

type stallingFile struct {
	works chan struct{}
	text  bytes.Buffer
}

func (f *stallingFile) Write(p []byte) (int, error) {
	<-f.works
	return f.text.Write(p)
}

func TestAStalledLogDelaysOneLineAndKeepsABoundedBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := &stallingFile{works: make(chan struct{})}
		w, line, began := &NonBlocking{To: file}, strings.Repeat("x", 1023)+"\n", time.Now()
		kept := 1 + maxPendingLog/len(line)
		for range kept + 2 {
			_, _ = io.WriteString(w, line)
		}
		require.Equal(t, logWriteTimeout, time.Since(began))

		close(file.works)
		require.True(t, w.flush(nil))
		require.Equal(t, kept, strings.Count(file.text.String(), line))
		require.Contains(t, file.text.String(), "2048 bytes of this log were dropped")

		synctest.Wait()
		_, _ = io.WriteString(w, "last words\n")
		require.True(t, strings.HasSuffix(file.text.String(), "last words\n"), "a working disk has the line at once")
	})
}
