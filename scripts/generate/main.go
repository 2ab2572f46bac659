// Command generate writes the files that are derived from the .proto files, the tables of settings, editions and
// routes, the commands, the error codes, the constants of limits and the list of known faults.
// `make generate` runs it at the root of the repository, after protoc.
package main

import (
	"log"
	"os"
)

// files maps the path of each generated file to the function that returns its content.
var files = map[string]func() string{
	"docs/cli.md":                            commandsPage,
	"pkg/config/settings.md":                 settingsPage,
	"sdk/cpp/core/fields.h":                  cppFields,
	"sdk/python/yr/_core/protocol/fields.py": pythonFields,

	"docs/errors.md":       fromPage("errors.tmpl"),
	"docs/http.md":         fromPage("http.tmpl"),
	"docs/limits.md":       fromPage("limits.tmpl"),
	"docs/known-faults.md": fromPage("known-faults.tmpl"),

	"docs/editions.md":                                          fromEditions("manual.tmpl"),
	"pkg/edition/table.go":                                      fromEditions("go.tmpl"),
	"sdk/cpp/core/edition_table.h":                              fromEditions("cpp.tmpl"),
	"sdk/python/yr/_base/edition_table.py":                      fromEditions("python.tmpl"),
	"sdk/java/src/main/java/org/yuanrong/jni/EditionRules.java": fromEditions("java.tmpl"),
}

func main() {
	for path, content := range files {
		if err := os.WriteFile(path, []byte(content()), 0o644); err != nil { //nolint:gosec // source files are public
			log.Fatal(err)
		}
	}
}
