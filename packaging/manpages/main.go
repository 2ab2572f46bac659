// Command manpages writes a manual page for each command of yr: manpages VERSION DIRECTORY.
package main

import (
	"log"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"yr/cmd"
)

// The pages are made from Markdown, and the commands' help is plain text.
var markup = strings.NewReplacer(`\`, `\\`, "*", `\*`, "_", `\_`, "<", `\<`, "[", `\[`, "#", `\#`)

func escape(c *cobra.Command) {
	c.Long = markup.Replace(strings.ReplaceAll(c.Long, "`", "'"))
	c.DisableAutoGenTag = true
	for _, sub := range c.Commands() {
		escape(sub)
	}
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: manpages VERSION DIRECTORY")
	}
	root := cmd.Commands(os.Args[1])
	escape(root)
	if err := doc.GenManTree(root, &doc.GenManHeader{Source: "yr " + os.Args[1], Manual: "yr manual"}, os.Args[2]); err != nil {
		log.Fatal(err)
	}
}
