package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAReferenceGivesTheValueOfItsConstant(t *testing.T) {
	t.Chdir(t.TempDir())
	for path, source := range map[string]string{
		"base/base.go": "package base\nconst Unit = 1 << 10",
		"a/one.go": `package a
			import ("time"; "yr/base")
			const size, wait, letters, twice = (1 + extra) * base.Unit, 1500 * time.Millisecond, "abc", 1
			const pairs, half = len(letters) * len(letters), size / 2`,
		"a/two.go":      "package a\nconst extra = 3\nfunc f() { const twice = 2 }",
		"a/one_test.go": "package a\nconst size = 1",
		"a.py":          "MAX_SIZE = 1\nSIZE = 64 << 30  # bytes, at most\nA, B = 0.5, 400_000\nC = 2 * B\n",
		"a.h":           "constexpr size_t kOne = 1, kKeys = 10'000;\nvoid F() { kKeys = 2; }",
		"a.toml":        "[values.limits]\ndisk_mb = 10240",
	} {
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte(source), 0o600))
	}
	for _, row := range []struct{ function, reference, want, failure string }{
		{"bytes", "a:size", "4 KiB", ""},
		{"duration", "a:wait", "1.5 s", ""},
		{"count", "a:pairs", "9", ""},
		{"count", "a/two.go:twice", "2", ""},
		{"bytes", "a.py:SIZE", "64 GiB", ""},
		{"seconds", "a.py:A", "500 ms", ""},
		{"percent", "a.py:A", "50 %", ""},
		{"count", "a.py:C", "800 000", ""},
		{"bytes", "a.h:kKeys", "10 000 bytes", ""},
		{"millis", "a.h:kKeys", "10 s", ""},
		{"mebibytes", "a.toml:values.limits.disk_mb", "10 GiB", ""},
		{"count", "a:renamed", "", "0 definitions of renamed"},
		{"count", "moved:size", "", "0 definitions of size"},
		{"count", "a.toml:values.other.disk_mb", "", "0 definitions"},
		{"count", "moved.py:SIZE", "", "no such file"},
		{"count", "a:twice", "", "2 definitions of twice"},
		{"count", "a:half", "", "cannot evaluate size / 2"},
		{"count", "a:letters", "", "not a number"},
	} {
		got, err := pageFunctions[row.function].(func(string) (string, error))(row.reference)
		if row.failure != "" {
			assert.ErrorContains(t, err, row.failure, row.reference)
			continue
		}
		require.NoError(t, err, row.reference)
		assert.Equal(t, row.want, got, row.reference)
	}
}
