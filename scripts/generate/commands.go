package main

// The command reference, which is made from the same texts as --help.

import (
	"cmp"
	_ "embed"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"yr/cmd"
	"yr/pkg/discovery"
)

//go:embed cli.md.head
var commandsHead string

// commonOptions are described once, as `yr nodes` has them.
var commonOptions = []string{"address", "token", "token-file", "log-dir-prefix", "file", "output", "config", "verbose"}

var codeOrMarkup = regexp.MustCompile("`[^`]*`|[*<\\[]")

func commandsPage() string {
	root := cmd.Commands("")
	nodes, _, err := root.Find([]string{"nodes"})
	if err != nil {
		panic(err)
	}
	common := make([]*pflag.Flag, len(commonOptions))
	for i, name := range commonOptions {
		common[i] = nodes.Flag(name)
	}
	var page strings.Builder
	page.WriteString(commandsHead)
	writeOptions(&page, common)
	for _, group := range slices.Concat(root.Groups(), []*cobra.Group{{Title: "Other commands"}}) {
		fmt.Fprintf(&page, "\n## %s\n", strings.TrimSuffix(group.Title, ":"))
		for _, command := range root.Commands() {
			if command.GroupID == group.ID {
				writeCommand(&page, command, "###", common)
			}
		}
	}
	return page.String()
}

// writeCommand writes the section of a command, and then those of its subcommands.
func writeCommand(page *strings.Builder, command *cobra.Command, heading string, common []*pflag.Flag) {
	if !command.IsAvailableCommand() {
		return
	}
	var own []*pflag.Flag
	var shared []string
	command.LocalFlags().VisitAll(func(flag *pflag.Flag) {
		same := func(other *pflag.Flag) bool { return other.Name == flag.Name && other.Usage == flag.Usage }
		switch {
		case flag.Hidden:
		case slices.ContainsFunc(common, same):
			shared = append(shared, "`"+optionNames(flag)+"`")
		default:
			own = append(own, flag)
		}
	})
	fmt.Fprintf(page, "\n%s %s\n\n`%s`\n\n", heading, command.CommandPath(), command.UseLine())
	description := cmp.Or(command.Long, command.Short+".")
	if strings.Contains(description, "\n  ") { // laid out in columns
		fmt.Fprintf(page, "```text\n%s\n```\n", description)
	} else {
		fmt.Fprintln(page, escapeMarkdown(description))
	}
	if command.Example != "" {
		fmt.Fprintf(page, "\n```text%s\n```\n", strings.ReplaceAll("\n"+command.Example, "\n  ", "\n"))
	}
	writeOptions(page, own)
	if len(shared) > 0 {
		fmt.Fprintf(page, "\nCommon options: %s.\n", strings.Join(shared, ", "))
	}
	for _, subcommand := range command.Commands() {
		writeCommand(page, subcommand, heading+"#", common)
	}
}

func writeOptions(page *strings.Builder, flags []*pflag.Flag) {
	if len(flags) == 0 {
		return
	}
	page.WriteString("\n| option | meaning |\n|---|---|\n")
	for _, flag := range flags {
		value, meaning := pflag.UnquoteUsage(flag)
		byDefault := flag.DefValue
		// The directory of sessions depends on the user and on the nodes that run, and the page must not.
		meaning = strings.ReplaceAll(meaning, discovery.NumberedPrefix(), discovery.SharedPrefix)
		if flag.Name == "log-dir-prefix" && byDefault != "" {
			byDefault = discovery.SharedPrefix
		}
		if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, byDefault) {
			meaning += " (default `" + byDefault + "`)"
		}
		meaning = strings.NewReplacer("|", `\|`, "\n", " ").Replace(escapeMarkdown(meaning))
		fmt.Fprintf(page, "| `%s` | %s |\n", strings.TrimSpace(optionNames(flag)+" "+value), meaning)
	}
}

func optionNames(flag *pflag.Flag) string {
	if flag.Shorthand == "" {
		return "--" + flag.Name
	}
	return "-" + flag.Shorthand + "/--" + flag.Name
}

// escapeMarkdown keeps a help text from being read as markup, except for its code spans.
func escapeMarkdown(text string) string {
	return codeOrMarkup.ReplaceAllStringFunc(text, func(found string) string {
		switch found {
		case "<":
			return "&lt;"
		case "*", "[":
			return `\` + found
		}
		return found
	})
}
