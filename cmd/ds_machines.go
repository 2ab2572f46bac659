//go:build linux && !client

package cmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"yr/cli/ds"
)

// clusterFile adds -f to a command about several machines, and reads it before run.
func clusterFile(c *cobra.Command, run func(ctx context.Context, m *ds.Machines, args []string) error) *cobra.Command {
	var file string
	for _, name := range []string{"cluster_config_path", "config_path"} {
		c.Flags().StringVarP(&file, name, shorthand(name, "cluster_config_path", "f"), "", "the `file` that names the machines (cluster_config.json)")
	}
	_ = c.Flags().MarkHidden("config_path")
	c.RunE = func(c *cobra.Command, args []string) error {
		if file == "" {
			return usagef("-f FILE is missing: it names the machines; `dscli generate_config` writes one to start from")
		}
		m, err := ds.ReadMachines(file)
		if err != nil {
			return err
		}
		return run(c.Context(), m, args)
	}
	return c
}

func dsUp(log ds.Log) *cobra.Command {
	var l launchFlags
	var head string
	c := clusterFile(&cobra.Command{
		Use:   "up -f FILE [options]",
		Short: "Start a worker on each of several machines, over ssh",
		Args:  noArgs,
	}, func(ctx context.Context, m *ds.Machines, _ []string) error {
		launch, err := l.launch()
		if err != nil {
			return err
		}
		return m.Up(ctx, ds.Up{Home: launch.Home, Timeout: launch.Timeout, Head: head, Options: l.again()}, log)
	})
	l.add(c.Flags(), "C")
	c.Flags().StringVar(&head, "metastore_head_node", "", "the `machine` whose worker keeps the membership, instead of the file's")
	return c
}

// again are the options for numactl and ums_run, for dscli start on another machine.
func (l *launchFlags) again() []string {
	var options []string
	for i, n := range numactl {
		if l.numa[i] != "" {
			options = append(options, fmt.Sprintf("--%s=%s", n.name, l.numa[i]))
		}
	}
	if l.local {
		options = append(options, "--localalloc")
	}
	if l.ums {
		options = append(options, "--enable_ums")
	}
	return options
}

func dsDown(log ds.Log) *cobra.Command {
	return clusterFile(&cobra.Command{
		Use:   "down -f FILE",
		Short: "Stop the workers of several machines, over ssh",
		Args:  noArgs,
	}, func(ctx context.Context, m *ds.Machines, _ []string) error { return m.Down(ctx, log) })
}

func dsRunScript(log ds.Log) *cobra.Command {
	return clusterFile(&cobra.Command{
		Use:   "runscript -f FILE SCRIPT",
		Short: "Copy a script to several machines and run it there",
		Args:  oneArg("the script"),
	}, func(ctx context.Context, m *ds.Machines, args []string) error { return m.RunScript(ctx, args[0], log) })
}

func dsCollectLog(log ds.Log) *cobra.Command {
	var from, to string
	c := clusterFile(&cobra.Command{
		Use:   "collect_log -f FILE -d DIR [-o DIR]",
		Short: "Fetch the logs of several machines",
		Args:  noArgs,
	}, func(ctx context.Context, m *ds.Machines, _ []string) error {
		if from == "" {
			return usagef("-d DIR is missing: the directory of the logs on the machines")
		}
		return m.CollectLogs(ctx, from, to, log)
	})
	c.Flags().StringVarP(&from, "log_path", "d", "", "the `directory` of the logs on the machines")
	c.Flags().StringVarP(&to, "output_path", "o", "", "the `directory` to put them into, one for each machine (default log_TIME)")
	return c
}

// dsGenerate are the commands that write files to start from.
func dsGenerate(log ds.Log) []*cobra.Command {
	into := func(use, short string, write func(dir string) error) *cobra.Command {
		var dir string
		c := &cobra.Command{Use: use, Short: short, Args: noArgs}
		c.Flags().StringVarP(&dir, "output_path", "o", "", "an existing `directory`")
		c.RunE = func(*cobra.Command, []string) error {
			if dir == "" {
				return usagef("-o DIR is missing: where to write to")
			}
			return write(dir)
		}
		return c
	}
	mode := ""
	entry := into("generate_docker_entryfile -o DIR -m MODE", "Write the script with which a container runs a worker", func(dir string) error {
		if mode != "daemonset" && mode != "deployment" {
			return usagef("-m %s is neither daemonset nor deployment", mode)
		}
		return ds.GenerateEntry(dir, mode, log)
	})
	entry.Flags().StringVarP(&mode, "mode", "m", "", "`daemonset`: a worker for each node; deployment: a worker in a pod of its own")
	return []*cobra.Command{
		into("generate_config -o DIR", "Write configuration files that explain every setting", func(dir string) error { return ds.GenerateConfig(dir, log) }),
		into("generate_helm_chart -o DIR", "Write a Helm chart that runs a worker on every node of a Kubernetes cluster", func(dir string) error { return ds.GenerateChart(dir, log) }),
		into("generate_cpp_template -o DIR", "Write a C++ project that uses the data system", func(dir string) error { return ds.GenerateProject(dir, log) }),
		entry,
	}
}
