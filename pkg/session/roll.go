package session

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// A roll names the workers that a node has started for a job, the oldest first:
// a file beside their logs, with a line of JSON for each. So what a job printed
// can be found after its workers, the job and the daemon have ended.

// RollEntry is one worker. One that had to wait for its environment has an entry
// without a pid, and another one when it has started.
type RollEntry struct {
	Worker  string `json:"worker"`
	PID     int    `json:"pid"`
	Class   string `json:"class,omitempty"`   // of an instance
	Release string `json:"release,omitempty"` // only in ServicesRoll
}

// Roll is the path of a job's roll among the logs in dir. A job's id is whatever
// its driver chose.
func Roll(dir, job string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
	if job == "" || len(job) > 128 || strings.Trim(job, plain) != "" {
		sum := sha256.Sum256([]byte(job))
		job = hex.EncodeToString(sum[:])
	}
	return filepath.Join(dir, "workers-"+job+".jsonl")
}

// ServicesRoll has the instances of services that have run on this node, each with its function's URN as its class.
// Plain workers enter it themselves: sdk/python/yr/_workloads/services/files.py.
const ServicesRoll = "yr_services"

// AddToRoll adds a worker to the roll of its job.
func AddToRoll(dir, job string, e RollEntry) error {
	line, err := json.Marshal(e)
	if err != nil {
		return err
	}
	file, err := os.OpenFile(Roll(dir, job), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(append(line, '\n')) // one write: lines of several workers do not mix
	return errors.Join(err, file.Close())
}

// ReadRoll reads the entries of a roll from an offset on, and returns where the
// next ones will begin. A roll that does not exist, or has expired, is empty and begins anew.
func ReadRoll(dir, job string, offset int64) ([]RollEntry, int64, error) {
	file, err := os.Open(Roll(dir, job))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, 0, nil
	}
	if err != nil {
		return nil, offset, err
	}
	defer func() { _ = file.Close() }()
	lines, next, err := readLines(file, offset)
	if err != nil {
		return nil, offset, err
	}
	var entries []RollEntry
	for _, line := range lines {
		entries = append(entries, line.RollEntry)
	}
	return entries, next, nil
}

type rollLine struct {
	RollEntry
	end int64 // the offset after its newline
}

// readLines returns the entries from an offset on, and the end of the last whole line. It does not read holes.
func readLines(file *os.File, offset int64) (lines []rollLine, next int64, _ error) {
	info, err := file.Stat() // a line that is appended meanwhile must not be split between two reads
	if err != nil {
		return nil, 0, err
	}
	for next = offset; offset >= 0 && offset < info.Size(); {
		at, err := file.Seek(offset, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			break
		}
		if err == nil {
			offset, err = file.Seek(at, unix.SEEK_HOLE)
		}
		if err != nil {
			return nil, 0, err
		}
		text := make([]byte, offset-at)
		if _, err := file.ReadAt(text, at); err != nil {
			return nil, 0, err
		}
		for line := range bytes.Lines(text[:bytes.LastIndexByte(text, '\n')+1]) {
			at += int64(len(line))
			next = at
			var e RollEntry
			if json.Unmarshal(line, &e) == nil { // a torn line is a disk that was full, or the edge of a hole
				lines = append(lines, rollLine{e, at})
			}
		}
	}
	return lines, next, nil
}
