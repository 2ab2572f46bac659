package binding

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"yr/pkg/yr"
)

// victimEnv makes a process of this test one that writes until it is killed. It has
// the number of its first write, and the names of the segments that it inherits.
const victimEnv = "YR_TEST_WRITES_FROM"

// write is the k-th of an endless row that every process knows.
func write(k uint64) (slot yr.Slot, key string, r *Record) {
	h := rand.New(rand.NewPCG(k, 0))
	key = strconv.Itoa(h.IntN(700))
	if h.IntN(5) == 0 {
		return yr.SlotOf("", []byte(key)), key, nil // a deletion
	}
	size := h.IntN(2000)
	if h.IntN(3) > 0 {
		size = 1000 // the record of such a write may be overwritten in place
	}
	return yr.SlotOf("", []byte(key)), key, &Record{Version: k + 1, Value: bytes.Repeat([]byte{byte(k & 0xff)}, size)}
}

func TestAKilledDaemonForgetsNoKey(t *testing.T) {
	if from := os.Getenv(victimEnv); from != "" {
		writeUntilKilled(t, strings.Fields(from))
	}
	runtime.LockOSThread() // the victim dies with the thread that made it
	defer runtime.UnlockOSThread()
	progress, err := os.Create(filepath.Join(t.TempDir(), "progress"))
	require.NoError(t, err)
	defer progress.Close()
	require.NoError(t, progress.Truncate(8))
	done := func() uint64 {
		var b [8]byte
		_, err := progress.ReadAt(b[:], 0)
		require.NoError(t, err)
		return binary.LittleEndian.Uint64(b[:])
	}

	m := newMachine(t, 64<<20)
	written, versions := uint64(0), map[string]uint64{}
	apply := func() {
		if _, key, r := write(written); r != nil {
			versions[key] = r.Version
		} else {
			delete(versions, key)
		}
		written++
	}
	for range rounds(40) {
		require.NoError(t, m.store.Close(t.Context()))
		victim := exec.Command("/proc/self/exe", "-test.run", "^TestAKilledDaemonForgetsNoKey$")
		victim.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		victim.Stdout, victim.Stderr = os.Stderr, os.Stderr
		victim.ExtraFiles = []*os.File{progress}
		start := fmt.Sprint(written)
		for name, f := range m.kept {
			start += " " + name
			victim.ExtraFiles = append(victim.ExtraFiles, f)
		}
		victim.Env = append(os.Environ(), victimEnv+"="+start)
		require.NoError(t, victim.Start())
		enough := written + 1000 + rand.Uint64N(1000)
		require.Eventually(t, func() bool { return done() > enough }, 20*time.Second, 100*time.Microsecond)
		m.seize(victim.Process)
		_ = victim.Wait()

		table := m.restart()
		for written < done() {
			apply()
		}
		got := table.all()
		if !equal(got, versions) {
			apply() // it died before it could say so
		}
		require.Equal(t, versions, got)
		require.NoError(t, table.Check())
	}
}

func equal(a, b map[string]uint64) bool {
	for k, v := range a {
		if b[k] != v {
			return false
		}
	}
	return len(a) == len(b)
}

// seize stops a process between two of its instructions, takes its segments and
// kills it.
func (m *machine) seize(p *os.Process) {
	require.NoError(m.t, p.Signal(syscall.SIGSTOP))
	require.NoError(m.t, unix.Waitid(unix.P_PID, p.Pid, &unix.Siginfo{}, unix.WSTOPPED, nil))
	for _, f := range m.kept {
		_ = f.Close()
	}
	clear(m.kept)
	dir := fmt.Sprintf("/proc/%d/fd/", p.Pid)
	entries, err := os.ReadDir(dir)
	require.NoError(m.t, err)
	for _, e := range entries {
		target, _ := os.Readlink(dir + e.Name())
		name, isSegment := strings.CutPrefix(strings.TrimSuffix(target, " (deleted)"), "/memfd:")
		if !isSegment || m.kept[name] != nil {
			continue
		}
		require.NoError(m.t, os.Chmod(dir+e.Name(), 0o600)) // a segment cannot be opened for writing
		fd, err := unix.Open(dir+e.Name(), unix.O_RDWR, 0)
		require.NoError(m.t, err)
		seals, err := unix.FcntlInt(uintptr(fd), unix.F_GET_SEALS, 0)
		require.NoError(m.t, err)
		if seals&unix.F_SEAL_SHRINK == 0 { // a daemon's parent receives a segment only after it is sealed
			require.NoError(m.t, unix.Close(fd))
			continue
		}
		m.kept[name] = os.NewFile(uintptr(fd), name)
	}
	require.NoError(m.t, p.Kill())
}

func writeUntilKilled(t *testing.T, start []string) {
	m := &machine{t: t, capacity: 64 << 20, kept: map[string]*os.File{}}
	m.boot()
	for i, name := range start[1:] {
		m.kept[name] = os.NewFile(uintptr(4+i), name)
	}
	table := m.inherit()
	progress, err := unix.Mmap(3, 0, 8, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	require.NoError(t, err)
	k, err := strconv.ParseUint(start[0], 10, 64)
	require.NoError(t, err)
	for ; ; k++ {
		store64(progress, k)
		if slot, key, r := write(k); r != nil {
			require.NoError(t, table.Put(slot, []byte(key), r))
		} else {
			table.Delete(slot, []byte(key))
		}
		table.Step(3000)
	}
}
