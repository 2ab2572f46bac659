package dsbench

import (
	"encoding/json"
	"fmt"
	"math"
	"regexp"

	"yr/pkg/textfile"
	"yr/pkg/yr"
)

// Limits of openYuanrong's dsbench.
const (
	maxThreads = 128 // of all clients together
	maxBatch   = 10_000
)

// Cases are the 21 that `--all` runs: 5 GB, 20 GB and 16 GB of values.
func Cases() []Case {
	var all []Case
	for _, group := range []struct {
		size    string
		num     int
		users   [][2]int // clients, threads of each
		batches []int
	}{
		{"128KB", 40960, [][2]int{{8, 1}, {16, 1}, {16, 4}}, []int{64, 256}},
		{"1MB", 20480, [][2]int{{8, 1}, {16, 1}, {16, 4}}, []int{32, 64, 128}},
		{"8MB", 2048, [][2]int{{8, 1}, {16, 1}}, []int{1, 4, 16}},
	} {
		for _, u := range group.users {
			for _, batch := range group.batches {
				all = append(all, Case{Num: group.num, Size: group.size, Clients: u[0], Threads: u[1], Batch: batch})
			}
		}
	}
	return all
}

// ReadCases reads a JSON list of cases.
func ReadCases(path string) ([]Case, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, yr.Wrap("test cases", yr.ParamInvalid, err)
	}
	var cases []Case
	if err := json.Unmarshal(text, &cases); err != nil {
		return nil, yr.E("test cases", yr.ParamInvalid,
			`%s is not a list like [{"num": 1000, "size": "1MB", "client_num": 1, "thread_num": 1, "batch_num": 1}]: %v`, path, err)
	}
	return cases, nil
}

// Scaled is the case with a part of its keys, so that it fits into less memory.
// Every thread keeps a key; with few of them its batches are smaller than the case says.
func (c Case) Scaled(by float64) Case {
	c.Num = min(c.Num, max(c.Clients*c.Threads, int(math.Round(float64(c.Num)*by))))
	return c
}

// Check says what is wrong with a case, in the words that scripts know.
func (c Case) Check() error {
	_, err := ParseSize(c.Size)
	switch {
	case err != nil:
		return err
	case c.Clients < 1 || c.Clients > maxThreads:
		return wrong("client_num must be between 1 and %d.", maxThreads)
	case c.Threads < 1 || c.Threads > maxThreads:
		return wrong("thread_num must be between 1 and %d.", maxThreads)
	case c.Clients*c.Threads > maxThreads:
		return wrong("client_num * thread_num must be between 1 and %d.", maxThreads)
	case c.Batch < 1 || c.Batch > maxBatch:
		return wrong("batch_num must be between 1 and %d.", maxBatch)
	case c.Num < 1:
		return wrong("num must be greater than 0.")
	}
	return nil
}

var prefixes = regexp.MustCompile(`^[A-Za-z0-9_]{1,64}$`)

// CheckPrefix says what is wrong with a prefix of keys.
func CheckPrefix(prefix string) error {
	if !prefixes.MatchString(prefix) {
		return wrong("prefix must have 1 to 64 letters, digits and underscores.")
	}
	return nil
}

func wrong(format string, args ...any) error {
	return yr.E("dsbench", yr.ParamInvalid, "%s", fmt.Sprintf(format, args...))
}
