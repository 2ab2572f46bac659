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

// The common options are described once, as `yr nodes` has them.
var (
	usualOptions  = []string{"address", "token", "token-file", "log-dir-prefix", "file", "output"} // of most commands
	globalOptions = []string{"config", "verbose"}                                                  // of all commands
)

// minSharers is the number of commands or settings from which a text that they share is stated once for all of them.
const minSharers = 3

var codeOrMarkup = regexp.MustCompile("`[^`]*`|[*<\\[]")

func commandsPage() string {
	root := cmd.Commands("")
	nodes, _, err := root.Find([]string{"nodes"})
	if err != nil {
		panic(err)
	}
	var common []*pflag.Flag
	var rows []string
	for _, name := range slices.Concat(usualOptions, globalOptions) {
		common = append(common, nodes.Flag(name))
		rows = append(rows, optionRow(nodes.Flag(name)))
	}
	var page strings.Builder
	page.WriteString(commandsHead)
	writeOptions(&page, rows)
	for _, group := range slices.Concat(root.Groups(), []*cobra.Group{{Title: "Other commands"}}) {
		fmt.Fprintf(&page, "\n## %s\n", strings.TrimSuffix(group.Title, ":"))
		for _, command := range subcommands(root) {
			if command.GroupID == group.ID {
				writeCommand(&page, command, "###", common, nil)
			}
		}
	}
	return page.String()
}

// writeCommand writes the section of a command, and then those of its subcommands.
// It leaves out the rows of options that the parent's section has described.
func writeCommand(page *strings.Builder, command *cobra.Command, heading string, common []*pflag.Flag, described []string) {
	fmt.Fprintf(page, "\n%s %s\n\n", heading, command.CommandPath())
	usage := strings.TrimSuffix(command.UseLine(), " [flags]")
	if usage != command.CommandPath() { // otherwise it would only repeat the heading
		fmt.Fprintf(page, "`%s`\n\n", usage)
	}
	description := cmp.Or(command.Long, command.Short+".")
	if strings.Contains(description, "\n  ") { // laid out in columns
		fmt.Fprintf(page, "```text\n%s\n```\n", description)
	} else {
		fmt.Fprintln(page, escapeMarkdown(description))
	}
	if command.Example != "" {
		fmt.Fprintf(page, "\n```text%s\n```\n", strings.ReplaceAll("\n"+command.Example, "\n  ", "\n"))
	}
	own, taken := splitOptions(command, common)
	writeOptions(page, without(own, described))
	onlyGroups := command.HasAvailableSubCommands() && len(taken) == 0
	if !onlyGroups {
		writeCommonOptions(page, taken)
	}
	shared := writeSharedOptions(page, command, common)
	for _, subcommand := range subcommands(command) {
		writeCommand(page, subcommand, heading+"#", common, shared)
	}
}

func subcommands(command *cobra.Command) []*cobra.Command {
	var available []*cobra.Command
	for _, subcommand := range command.Commands() {
		if subcommand.IsAvailableCommand() {
			available = append(available, subcommand)
		}
	}
	return available
}

// splitOptions returns the table rows of a command's own options, and the names of the common options that it takes.
func splitOptions(command *cobra.Command, common []*pflag.Flag) (own, taken []string) {
	command.LocalFlags().VisitAll(func(flag *pflag.Flag) {
		same := func(other *pflag.Flag) bool { return other.Name == flag.Name && other.Usage == flag.Usage }
		switch {
		case flag.Hidden:
		case slices.ContainsFunc(common, same):
			taken = append(taken, flag.Name)
		default:
			own = append(own, optionRow(flag))
		}
	})
	return own, taken
}

// writeCommonOptions says which of the usual options a command takes, unless it takes all of them.
func writeCommonOptions(page *strings.Builder, taken []string) {
	missing := without(usualOptions, taken)
	switch {
	case len(missing) == 0:
	case len(taken) == 0:
		page.WriteString("\nCommon options: none.\n")
	case len(missing) < len(taken):
		fmt.Fprintf(page, "\nCommon options: all but `--%s`.\n", strings.Join(missing, "`, `--"))
	default:
		fmt.Fprintf(page, "\nCommon options: only `--%s`.\n", strings.Join(taken, "`, `--"))
	}
}

// writeSharedOptions describes the options that several subcommands have in the same form, and returns their rows.
func writeSharedOptions(page *strings.Builder, command *cobra.Command, common []*pflag.Flag) []string {
	var names, shared []string
	takers := map[string][]string{} // the names of the subcommands, by an option's row
	for _, subcommand := range subcommands(command) {
		names = append(names, subcommand.Name())
		own, _ := splitOptions(subcommand, common)
		for _, row := range own {
			takers[row] = append(takers[row], subcommand.Name())
			if len(takers[row]) == minSharers {
				shared = append(shared, row)
			}
		}
	}
	if len(shared) > 0 {
		page.WriteString("\n| option | meaning | subcommands |\n|---|---|---|\n")
	}
	for _, row := range shared {
		others := without(names, takers[row])
		switch {
		case len(others) == 0:
			fmt.Fprintf(page, "%s all |\n", row)
		case len(others) < len(takers[row]):
			fmt.Fprintf(page, "%s all but %s |\n", row, codeSpans(others))
		default:
			fmt.Fprintf(page, "%s %s |\n", row, codeSpans(takers[row]))
		}
	}
	return shared
}

func without(all, unwanted []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(item string) bool { return slices.Contains(unwanted, item) })
}

func writeOptions(page *strings.Builder, rows []string) {
	if len(rows) > 0 {
		fmt.Fprintf(page, "\n| option | meaning |\n|---|---|\n%s\n", strings.Join(rows, "\n"))
	}
}

func optionRow(flag *pflag.Flag) string {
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
	return fmt.Sprintf("| `%s` | %s |", strings.TrimSpace(optionNames(flag)+" "+value), meaning)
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
