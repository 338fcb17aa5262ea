// Package benchmark has the command that measures registries, this or others.
package benchmark

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/bench"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/metadata/yamltext"
)

// benchFlags are the flags that bench and bench compare share.
type benchFlags struct {
	config             bench.Config
	size, chunk, ca    string
	user, passwordFile string
	before             string
	maxErrorRate       float64
	asJSON             bool
}

const benchLong = `Measure a registry, atoll or another, by repeating one operation:

%s
Use a registry or repository that you can throw away: the benchmark pushes blobs and tags
to a new repository below --repository, and does not delete them.

Operations rotate over the nodes of --url; all requests of one push go to one node. A round
starts operations for --duration, and waits for those in progress, which count in full. p50,
p99 and max are exact. Failed operations count only as errors; the command fails if their
share is above --max-error-rate. 1 GB is 10^9 bytes.`

// NewCommand returns the command 'atoll cluster bench'.
func NewCommand() *cobra.Command {
	var flags benchFlags
	var registry bench.Registry
	cmd := &cobra.Command{
		Use:   "bench WORKLOAD",
		Short: "Measure a registry's speed, and its use of CPU and memory",
		Long:  fmt.Sprintf(benchLong, benchWorkloads()),
		Example: `  atoll cluster bench pull --url http://127.0.0.1:5001 --url http://127.0.0.1:5002 --size 64MiB --clients 8
  atoll cluster bench push-stream --url http://127.0.0.1:5000 --size 1GiB --clients 1 --pids 4711,4712,4713
  atoll cluster bench pull --cold --before 'sync; echo 3 > /proc/sys/vm/drop_caches' --url http://127.0.0.1:5000`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			_, registry.Name, _ = strings.Cut(append(registry.URLs, registry.Static...)[0], "://")
			flags.config.Registries = []bench.Registry{registry}
			return flags.run(cmd, args[0])
		},
	}
	flags.add(cmd, 1)
	cmd.Flags().StringSliceVar(&registry.URLs, "url", nil, "`URL` of a node, http://HOST:PORT or https://HOST:PORT; repeatable")
	cmd.Flags().StringSliceVar(&registry.Static, "static", nil, "`URL` of a file of --size bytes, to measure pulls from a file server instead; repeatable")
	cmd.Flags().StringSliceVar(&registry.Processes, "pids", nil, "process ids of the registry on this machine, or files with them, to measure CPU time and memory (Linux)")
	cmd.MarkFlagsOneRequired("url", "static")
	cmd.AddCommand(newBenchCompareCommand())
	return cmd
}

func newBenchCompareCommand() *cobra.Command {
	var flags benchFlags
	var registries, static []string
	var file string
	cmd := &cobra.Command{
		Use:   "compare WORKLOAD",
		Short: "Compare two or more registries",
		Long: `Alternate between registries (A B A B), so that changes on this machine affect all alike.
The result is the median of the rounds and its ratio to the first registry's, with the lowest
and highest ratio of a round. For the workloads see 'atoll cluster bench'. A file can describe
registries in more detail than flags:

  - name: atoll
    urls: [http://127.0.0.1:5001, http://127.0.0.1:5002, http://127.0.0.1:5003]
    pids: [4711, 4712, 4713]       # or files with process ids, read before each round
    before: ./drop-caches atoll    # run by sh before each of its rounds
    user: alice
    password-file: alice.password
  - name: nginx
    static: [http://127.0.0.1:8080/file]   # files of --size bytes, for pulls
    pids: [/run/nginx.pid]`,
		Example: `  atoll cluster bench compare pull --registry atoll=http://127.0.0.1:5001,http://127.0.0.1:5002 --registry other=http://127.0.0.1:6000
  atoll cluster bench compare push-put --size 64MiB --registries registries.yaml --turns 5 --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if flags.config.Registries, err = benchRegistries(registries, static, file); err != nil {
				return err
			}
			if len(flags.config.Registries) < 2 {
				return errors.New("name at least two registries to compare")
			}
			return flags.run(cmd, args[0])
		},
	}
	flags.add(cmd, 3)
	cmd.Flags().StringArrayVar(&registries, "registry", nil, "`NAME=URL,...` of a registry's nodes; repeatable")
	cmd.Flags().StringArrayVar(&static, "static", nil, "`NAME=URL,...` of files of --size bytes, to compare pulls with a file server; repeatable")
	cmd.Flags().StringVar(&file, "registries", "", "YAML `FILE` with the registries")
	cmd.MarkFlagsOneRequired("registry", "registries")
	cmd.MarkFlagsMutuallyExclusive("registry", "registries")
	cmd.MarkFlagsMutuallyExclusive("static", "registries")
	return cmd
}

// benchWorkloads lists the workloads for help.
func benchWorkloads() string {
	var list strings.Builder
	for _, w := range bench.Workloads() {
		fmt.Fprintf(&list, "  %-13s %s\n", w.Name, w.Summary)
	}
	return list.String()
}

// add adds the flags to a command.
func (f *benchFlags) add(cmd *cobra.Command, turns int) {
	flags, c := cmd.Flags(), &f.config
	flags.StringVar(&f.size, "size", "1MiB", "size of a blob, 1KiB to 16GiB")
	flags.StringVar(&f.chunk, "chunk", "256KiB", "size of a chunk of push-chunked and of a range of pull-range")
	flags.IntVar(&c.Clients, "clients", 4, fmt.Sprintf("operations at once, up to %d", bench.MaxClients))
	flags.Var(input.NewDurationFlag(&c.Duration, 10*time.Second), "duration", "time in which a round starts operations")
	flags.IntVar(&c.Count, "count", bench.MaxOperations, "end a round after this many operations")
	flags.Var(input.NewDurationFlag(&c.WarmUp, time.Second), "warm-up", "warm-up time before each round, whose operations don't count")
	flags.Var(input.NewDurationFlag(&c.Timeout, 5*time.Minute), "timeout", "time after which an operation has failed")
	flags.IntVar(&c.Turns, "turns", turns, "number of rounds (turns) for each registry")
	flags.IntVar(&c.Blobs, "blobs", 8, "number of blobs to push first and then pull in turn")
	flags.IntVar(&c.Tags, "tags", 100, "number of tags to read, list or move")
	flags.BoolVar(&c.Cold, "cold", false, "pull each blob only once a round, without warm-up; --before should empty the caches")
	flags.BoolVar(&c.Verify, "verify", false, "check the digests of pulled blobs, which takes CPU time of the client")
	flags.StringVar(&f.before, "before", "", "shell command to run before each round")
	flags.StringVar(&c.Repository, "repository", "bench", "prefix of the new repository's name")
	flags.StringVar(&f.user, "user", "", "user to log in as")
	flags.StringVar(&f.passwordFile, "password-file", "", "file with the user's password")
	flags.StringVar(&f.ca, "ca", "", "file with trusted certificate authorities (default: those of the system)")
	flags.BoolVar(&c.TLS.Insecure, "insecure", false, "accept any certificate")
	flags.Float64Var(&f.maxErrorRate, "max-error-rate", 0, "share of operations that may fail, from 0 to 1")
	flags.BoolVar(&f.asJSON, "json", false, "print JSON")
	cmd.MarkFlagsMutuallyExclusive("ca", "insecure")
}

// run measures and prints the result.
func (f *benchFlags) run(cmd *cobra.Command, workload string) error {
	if err := f.complete(workload); err != nil {
		return err
	}
	for _, registry := range f.config.Registries {
		cli.PrintWarnings(cmd.ErrOrStderr(), yamltext.DoubtValue("the user for "+registry.Name, registry.User))
		cli.PrintWarnings(cmd.ErrOrStderr(), yamltext.DoubtValue("the password for "+registry.Name, registry.Password))
	}
	if !f.asJSON {
		f.config.Progress = progressTo(cmd.ErrOrStderr(), f.config.Turns)
	}
	return f.measure(cmd.Context(), cmd.OutOrStdout())
}

// complete parses and checks the flags.
func (f *benchFlags) complete(workload string) (err error) {
	var names []string
	for _, w := range bench.Workloads() {
		names = append(names, w.Name)
		if w.Name == workload {
			f.config.Workload = workload
		}
	}
	if f.config.Workload == "" {
		return input.Unknown("workload", workload, names)
	}
	for _, size := range []struct {
		flag, text string
		bytes      *int64
	}{{"size", f.size, &f.config.Size}, {"chunk", f.chunk, &f.config.Chunk}} {
		if *size.bytes, err = input.ParseBytes(size.text); err != nil {
			return fmt.Errorf("--%s: %q is not %s", size.flag, size.text, input.Bytes.Allowed())
		}
	}
	if f.maxErrorRate < 0 || f.maxErrorRate > 1 {
		return fmt.Errorf("--max-error-rate: %v is not between 0 and 1", f.maxErrorRate)
	}
	if f.ca != "" {
		content, err := textfile.Read(f.ca)
		if err == nil {
			f.config.TLS.CA, err = textfile.PEM(content)
		}
		if err != nil {
			return fmt.Errorf("--ca: %w", err)
		}
	}
	password, err := benchPassword(f.passwordFile)
	if err != nil {
		return err
	}
	for i := range f.config.Registries {
		registry := &f.config.Registries[i]
		if registry.User == "" {
			registry.User, registry.Password = f.user, password
		}
		registry.Before = cmp.Or(registry.Before, f.before)
	}
	return nil
}

// benchPassword reads a password without the line break at its end.
func benchPassword(path string) (string, error) {
	if path == "" {
		return "", nil
	}
	password, err := textfile.ReadSecret(path)
	if err != nil {
		return "", fmt.Errorf("read password: %w", err)
	}
	return password, nil
}

// measure runs the workload, prints the result, and fails if too many operations failed.
func (f *benchFlags) measure(ctx context.Context, w io.Writer) error {
	report, err := bench.Run(ctx, f.config)
	if err != nil {
		return err
	}
	if f.asJSON {
		err = cli.PrintJSON(w, report)
	} else {
		err = printBench(w, report)
	}
	if err != nil {
		return fmt.Errorf("print report: %w", err)
	}
	done, failed := report.Counts()
	switch rate := float64(failed) / float64(max(done+failed, 1)); {
	case rate > f.maxErrorRate:
		return fmt.Errorf("%d of %d operations failed", failed, done+failed)
	case done == 0:
		return errors.New("no operation finished: raise --duration")
	}
	return nil
}
