package filetree

import (
	"math/rand/v2"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// onDiskAndInMemory runs a test with a mapped file on the file system of the tests, and on a tmpfs.
func onDiskAndInMemory(t *testing.T, test func(m *mirror, mapped []byte)) {
	for name, dir := range map[string]string{"disk": os.TempDir(), "memory": "/dev/shm"} {
		t.Run(name, func(t *testing.T) {
			set(t, &settleTime, 0)
			m := newMirror(t, "")
			top, err := os.MkdirTemp(dir, "yr-mapped-") //nolint:usetesting // t.TempDir cannot choose the file system
			require.NoError(t, err)
			defer os.RemoveAll(top)
			m.from, err = os.OpenRoot(top)
			require.NoError(t, err)
			defer m.from.Close()
			require.NoError(t, m.from.Mkdir("app", 0o700))
			require.NoError(t, m.from.WriteFile("app/file", make([]byte, 4*bufferBytes), 0o600))
			file, err := m.from.OpenFile("app/file", os.O_RDWR, 0)
			require.NoError(t, err)
			mapped, err := unix.Mmap(int(file.Fd()), 0, 4*bufferBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
			require.NoError(t, err)
			defer func() { require.NoError(t, unix.Munmap(mapped)) }()
			require.NoError(t, file.Close())
			test(m, mapped)
		})
	}
}

// awaitLaterTimes waits until a change gets a later time than all earlier ones. settleTime ensures that otherwise.
func (m *mirror) awaitLaterTimes() {
	now := func() int64 {
		require.NoError(m, m.from.WriteFile("clock", []byte("."), 0o600))
		info, err := m.from.Stat("clock")
		require.NoError(m, err)
		return info.ModTime().UnixNano()
	}
	for range 2 { // the kernel may have given the last change a finer time than this file's
		for first := now(); now() == first; {
			require.NoError(m, m.Context().Err())
		}
	}
}

func TestLaterCopiesHaveWhatWasWrittenThroughAMapping(t *testing.T) {
	onDiskAndInMemory(t, func(m *mirror, mapped []byte) {
		random := rand.New(rand.NewPCG(1, 0))
		for round := range 20 {
			m.awaitLaterTimes()
			for range random.IntN(3) {
				mapped[random.IntN(2)*bufferBytes]++
			}
			if random.IntN(3) == 0 {
				require.NoError(m, unix.Msync(mapped, unix.MS_SYNC))
			}
			m.update()
			copied, err := m.target.Root.ReadFile("app/file")
			require.NoError(m, err)
			require.True(m, string(mapped) == string(copied), "the copy of round %d is outdated", round)
			require.Empty(m, m.last.Warnings)
		}
		require.Less(m, m.update(), 1000, "a mapped file that has not changed is not sent")
	})
}

func TestAFileThatChangesThroughAMappingWhileItIsReadIsNamed(t *testing.T) {
	onDiskAndInMemory(t, func(m *mirror, mapped []byte) {
		stream := &changing{change: func() {
			m.awaitLaterTimes()
			mapped[len(mapped)-1]++
		}}
		mapped[len(mapped)-1]++
		require.NoError(m, m.send(stream, "app"))
		m.receive(stream)
		require.Len(m, m.last.Warnings, 1)
	})
}
