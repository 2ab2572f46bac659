package logfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

const fileSize = 64 << 10

func TestALogKeepsItsOffsetsOverRotations(t *testing.T) {
	for name, rotateLog := range map[string]func(string, Limits) error{
		"as the file system allows": Rotate,
		"by truncation": func(path string, l Limits) error {
			return rotate(path, l, func(*os.File, int64) error { return errors.ErrUnsupported })
		},
	} {
		for _, files := range []int{1, 2, 4} {
			t.Run(fmt.Sprintf("%s, %d files", name, files), func(t *testing.T) {
				path := filepath.Join(t.TempDir(), "w.out")
				writer, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
				require.NoError(t, err)
				defer writer.Close()
				log, err := Open(path)
				require.NoError(t, err)
				defer log.Close()

				var all bytes.Buffer
				for _, size := range []int{10, fileSize, fileSize / 2, 2 * fileSize, 9 * fileSize, fileSize + 1} {
					from := all.Len()
					for all.Len() < from+size {
						fmt.Fprintf(&all, "line at %d\n", all.Len())
					}
					_, _ = writer.Write(all.Bytes()[from:])
					require.NoError(t, rotateLog(path, Limits{Size: fileSize, Files: files}))

					first, end, err := log.Bounds()
					require.NoError(t, err)
					require.EqualValues(t, all.Len(), end)
					require.GreaterOrEqual(t, end-first, min(end, int64(files-1)*fileSize), "too little is kept")
					require.LessOrEqual(t, end-first, int64(2*files)*fileSize, "too much is kept")
					kept, err := io.ReadAll(io.NewSectionReader(log, first, end-first))
					require.NoError(t, err)
					require.True(t, bytes.Equal(all.Bytes()[first:], kept), "the log differs after offset %d", first)
				}
				_, err = log.ReadAt(make([]byte, 1), 0)
				require.ErrorIs(t, err, io.EOF)
				names, _ := filepath.Glob(path + "*")
				require.Len(t, names, files+1, "the files and the offset")
			})
		}
	}
}

func TestALogIsCutEvenIfNoArchiveCanBeWritten(t *testing.T) {
	path := filepath.Join(t.TempDir(), "w.out")
	require.NoError(t, os.WriteFile(path, make([]byte, 3*fileSize), 0o600))
	require.NoError(t, os.Mkdir(path+".1.new", 0o700))
	require.Error(t, Rotate(path, Limits{Size: fileSize, Files: 3}))
	log, err := Open(path)
	require.NoError(t, err)
	defer log.Close()
	first, end, err := log.Bounds()
	require.NoError(t, err)
	require.EqualValues(t, 3*fileSize, end)
	require.LessOrEqual(t, end-first, int64(fileSize))
}
