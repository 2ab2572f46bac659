package main

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMain(m *testing.M) {
	if err := os.Chdir("../.."); err != nil { // the generator runs at the root of the repository
		panic(err)
	}
	m.Run()
}

func read(t *testing.T, path string) string {
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(content)
}

func TestGeneratedFilesAreCurrent(t *testing.T) {
	for path, content := range files {
		require.Equal(t, content(), read(t, path), "%s is stale; run `make generate`", path)
	}
}

// The tables are generated from protoc's output, which could itself be stale. This check needs no protoc.
func TestGoCodeHasTheFieldsOfTheProtoFiles(t *testing.T) {
	declared := regexp.MustCompile(`(?m)^ +\w[\w.<>, ]* ([a-z]\w*) = (\d+)`)
	tagged := regexp.MustCompile(`protobuf:"\w+,(\d+),[\w,]*name=(\w+)`)
	for source, generated := range map[string]string{
		"pkg/wire/control.proto":           "pkg/wire/wirepb/control.pb.go",
		"pkg/wire/devices.proto":           "pkg/wire/wirepb/devices.pb.go",
		"master/master.proto":              "master/masterpb/master.pb.go",
		"pkg/durable/durable.proto":        "pkg/durable/durablepb/durable.pb.go",
		"workloads/tasks/invocation.proto": "workloads/tasks/taskspb/invocation.pb.go",
	} {
		var want, got []string
		for _, m := range declared.FindAllStringSubmatch(read(t, source), -1) {
			want = append(want, m[1]+" = "+m[2])
		}
		for _, m := range tagged.FindAllStringSubmatch(read(t, generated), -1) {
			got = append(got, m[2]+" = "+m[1])
		}
		require.NotEmpty(t, want)
		require.ElementsMatch(t, want, got, "%s is stale; run `make generate`", generated)
	}
}
