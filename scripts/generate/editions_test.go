package main

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestEveryRuleHasATestOfBothSides(t *testing.T) {
	table := readEditions()
	for _, rule := range table.Rules {
		require.Contains(t, table.Editions[1:], rule.Since, rule.Name)
		require.Contains(t, []string{"program", "cluster"}, rule.Scope, rule.Name)
		for _, test := range []string{rule.OldTest, rule.NewTest} {
			file, name, ok := strings.Cut(test, "::")
			require.True(t, ok, "the rule %s needs old_test and new_test", rule.Name)
			defined := regexp.MustCompile(`(?m)^(def|func) ` + name + `\(`).MatchString(read(t, file))
			assert.True(t, defined, "the rule %s names %s, which does not exist", rule.Name, test)
		}
	}
}

func TestPublishedProgramsNameTheNewestEdition(t *testing.T) {
	connects := regexp.MustCompile(`(?m)^\s*yr\.init\(.*`)
	replaced := regexp.MustCompile(`(?m)^\s*@yr\.task\(.*(strict|nested_steps)=True`)
	line := `edition="` + readEditions().Newest() + `"`
	check := func(path string, _ fs.DirEntry, err error) error {
		if kind := filepath.Ext(path); err != nil || kind != ".md" && kind != ".py" {
			return err
		}
		text := read(t, path)
		assert.Empty(t, replaced.FindString(text), path)
		if project, _ := filepath.Glob(filepath.Join(filepath.Dir(path), "pyproject.toml")); len(project) > 0 &&
			strings.Contains(strings.ReplaceAll(read(t, project[0]), " ", ""), line) {
			return nil
		}
		for _, call := range connects.FindAllString(text, -1) {
			assert.Contains(t, call, line, path)
		}
		return nil
	}
	for _, root := range []string{"README.md", "sdk/python/README.md", "docs", "examples", "cli/projects"} {
		require.NoError(t, filepath.WalkDir(root, check))
	}
}

func TestFirstInstallationsNameTheNewestEdition(t *testing.T) {
	newest := `"` + readEditions().Newest() + `"`
	require.Contains(t, read(t, "packaging/config.toml"), "\nedition = "+newest+"\n")
	require.Contains(t, read(t, "packaging/helm/templates/_edition.tpl"), "$named | default "+newest)
}
