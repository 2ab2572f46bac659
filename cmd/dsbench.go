//go:build linux && !client

package cmd

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"yr/cli/dsbench"
)

// dsbenchProgram is what the binary is when it is called dsbench, or dsbench_cpp:
// one process of a benchmark.
func (a *app) dsbenchProgram(name string) *cobra.Command {
	root := &cobra.Command{
		Use:           name,
		Short:         "Measure the data system",
		Example:       "  dsbench kv -S 10.0.0.1:31501 -G 10.0.0.2:31501 -s 1MB -n 1000 -c 4 -b 16\n  dsbench show",
		SilenceErrors: true,
		SilenceUsage:  true,
		Version:       a.version,
	}
	root.SetGlobalNormalizationFunc(underscores)
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return usagef("%v; `%s --help` lists the options", err, c.CommandPath())
	})
	if name == dsbench.NativeName {
		root.AddCommand(a.dsbenchWork(), a.dsbenchNode())
		return root
	}
	// What openYuanrong's native client did with them is not needed here.
	root.PersistentFlags().Int("min-log-level", 2, "accepted and ignored")
	root.PersistentFlags().String("log-monitor-enable", "", "accepted and ignored")
	root.AddCommand(a.dsbenchKV("kv"), a.dsbenchShow())
	return root
}

// dsbenchKV is `dsbench kv` and `yr ds bench`.
func (a *app) dsbenchKV(name string) *cobra.Command {
	s := dsbench.Suite{Version: a.version, Dir: ".", Out: a.out.Out}
	one := dsbench.Case{}
	var all bool
	var file string
	var ignored string
	c := &cobra.Command{
		Use:   name,
		Short: "Measure sets, gets and deletes of keys",
		Long: `Write keys at all nodes of -S, read them at all nodes of -G, and delete them.
Figures are printed and left in a directory result_bench_kv_<time>. Latencies are those of one
call, which has -b keys.`,
		Example: `  ` + name + ` -S 127.0.0.1:31501 -G 127.0.0.1:31501 -s 64B -n 100000 -b 1000 -c 1
  ` + name + ` --all --scale 0.1 -S 127.0.0.1:31501 -G 127.0.0.1:31501`,
		Args: noArgs,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			s.Cases = []dsbench.Case{one}
			switch {
			case (all || file != "") && s.Operation != "all":
				return usagef("--operation is for a single case, not for --all or --testcase-file")
			case all:
				s.Cases = dsbench.Cases()
			case file != "":
				if s.Cases, err = dsbench.ReadCases(file); err != nil {
					return err
				}
			}
			if len(s.Set)+len(s.Get) == 0 {
				return usagef("name the nodes: --set-worker-addresses and --get-worker-addresses")
			}
			return s.Run(c.Context())
		},
	}
	f := c.Flags()
	f.BoolVarP(&all, "all", "a", false, "run the 21 built-in cases; they need 25 GB of shared memory a node, or --scale")
	f.StringVarP(&file, "testcase-file", "f", "", "run the cases of a JSON `file`")
	f.Float64Var(&s.Scale, "scale", 0, "use only this `part` of the keys of each case, 0.1 for a tenth")
	f.IntVarP(&one.Clients, "client-num", "c", 8, "clients for each node (1 to 128)")
	f.IntVarP(&one.Threads, "thread-num", "t", 1, "threads of each client; both together at most 128")
	f.IntVarP(&one.Batch, "batch-num", "b", 1, "keys of one call (1 to 10000)")
	f.IntVarP(&one.Num, "num", "n", 100, "keys of each node that writes")
	f.StringVarP(&one.Size, "size", "s", "1MB", "`size` of a value: nB, nKB, nMB or nGB")
	f.StringVarP(&s.Prefix, "prefix", "p", "Bench", "`prefix` of the keys")
	f.StringVar(&s.NUMA, "numa", "", "bind to these `CPUs` (0-3,8)")
	f.BoolVar(&s.Concurrent, "concurrent", false, "write once, then write and read at the same time")
	f.BoolVar(&s.SkipLocal, "skip-local", false, "a node does not read what it wrote itself")
	f.StringVar(&s.Operation, "operation", "all", "only this `step`: set, get or del")
	f.IntVar(&s.Sources, "source-worker-num", 0, "how many nodes wrote the keys that are only read or deleted now")
	f.StringSliceVarP(&s.Set, "set-worker-addresses", "S", nil, "`HOST:PORT` of the nodes that write, with commas")
	f.StringSliceVarP(&s.Get, "get-worker-addresses", "G", nil, "`HOST:PORT` of the nodes that read; the first deletes")
	for _, option := range []string{"owner-worker", "enable-local-cache", "data-placement-policy"} {
		f.StringVar(&ignored, option, "", "accepted and ignored")
	}
	accessFlags(f, "", "")
	return c
}

func (a *app) dsbenchShow() *cobra.Command {
	return &cobra.Command{
		Use: "show", Short: "Say on what machine this is", Args: noArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprint(a.out.Out, dsbench.ThisMachine("127.0.0.1", a.version).Text())
			return err
		},
	}
}

// dsbenchWork is one process of a benchmark: the part of one node.
func (a *app) dsbenchWork() *cobra.Command {
	w := dsbench.Workload{SkipLocal: -1}
	var ignored string
	c := &cobra.Command{
		Use: "kv", Short: "Run the benchmark at one node", Args: noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := w.Check(); err != nil {
				return err
			}
			r, err := w.Run(c.Context())
			if err != nil {
				_, _ = fmt.Fprintln(a.out.Out, dsbench.ErrorLine(err))
				return err
			}
			_, err = fmt.Fprintln(a.out.Out, r.Line())
			return err
		},
	}
	f := c.Flags()
	f.StringVarP(&w.Action, "action", "a", "", "set, get, del or prefill")
	f.StringVarP(&w.Worker, "worker-address", "w", "", "`HOST:PORT` of the node")
	f.StringVarP(&w.Prefix, "prefix", "p", "Bench", "`prefix` of the keys")
	f.IntVarP(&w.Clients, "client-num", "c", 1, "clients")
	f.IntVarP(&w.Threads, "thread-num", "t", 1, "threads of each client")
	f.IntVarP(&w.Batch, "batch-num", "b", 1, "keys of one call")
	f.IntVarP(&w.Num, "num", "n", 1, "keys")
	f.StringVarP(&w.Size, "size", "s", "1024", "`size` of a value: n, nB, nKB, nMB or nGB")
	f.IntVarP(&w.Workers, "worker-num", "W", 0, "set: the number of this node; else how many nodes wrote")
	f.IntVar(&w.SkipLocal, "skip-worker", -1, "leave out what the node of this `number` wrote")
	for _, option := range []string{"owner-worker o", "perf-path f", "perf-workers P"} {
		name, short, _ := strings.Cut(option, " ")
		f.StringVarP(&ignored, name, short, "", "accepted and ignored")
	}
	accessFlags(f, "k", "K")
	return c
}

// dsbenchNode tells the suite about a node and its machine.
func (a *app) dsbenchNode() *cobra.Command {
	var address string
	c := &cobra.Command{
		Use: "node", Hidden: true, Args: noArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			worker, err := dsbench.AskWorker(c.Context(), address)
			if err != nil {
				return err
			}
			host, _, _ := strings.Cut(address, ":")
			return json.NewEncoder(a.out.Out).Encode(dsbench.Description{Machine: dsbench.ThisMachine(host, a.version), Worker: worker})
		},
	}
	c.Flags().StringVarP(&address, "worker-address", "w", "", "`HOST:PORT` of the node")
	return c
}
