// Package pull has the command that puts the files of a model, or of another artifact, into a folder.
//
// Whoever pushed the artifact has chosen its names and archives, so nothing in them is trusted. A file gets its name only when it is
// whole, verified and synced. What a pull leaves behind is hashed again before the next one relies on it.
package pull

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/direct"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/cmd/atoll/internal/tty"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// defaultParallel and maxParallel are numbers of layers that are fetched at a time.
const defaultParallel, maxParallel = 4, 32

type options struct {
	data, to, edge, platform   string
	user, passwordFile, caFile string
	parallel                   int
	overwrite                  bool
}

// NewCommand returns the command 'atoll image pull'.
func NewCommand() *cobra.Command {
	o := &options{}
	cmd := &cobra.Command{
		Use: "pull IMAGE --to DIR", Short: "Put the files of a model or another artifact into a folder", Args: cobra.ExactArgs(1),
		Annotations: map[string]string{cli.NamesItsRegistry: "true"},
		Long: `Fetch the files of a model or another artifact, several at a time. Each appears under its name
only once it is verified. A pull that was cut off continues when you run it again, and files
that are there already are checked, not fetched.

With --edge, the files come through that edge, and from the cluster if the edge fails.`,
		Example: `  atoll image pull team/model:7 --to /models/7
  atoll image pull registry.example.net/team/model:7 --to /models/7 --edge http://127.0.0.1:5000 --user gpu --password-file gpu.secret`,
		RunE: func(cmd *cobra.Command, args []string) error { return o.run(cmd, args[0]) },
	}
	flags := cmd.Flags()
	cli.AddDataFlag(flags, &o.data)
	flags.StringVar(&o.to, "to", "", "the folder `DIR` for the files, created if missing")
	flags.StringVar(&o.edge, "edge", "", "the `URL` of an edge to pull through")
	flags.StringVar(&o.platform, "platform", "", "the `platform` to take from an index (default this machine's)")
	flags.StringVar(&o.user, "user", "", "log in with this `name` of a robot or user, instead of by 'atoll login'")
	flags.StringVar(&o.passwordFile, "password-file", "", "the `file` with the password for --user")
	flags.StringVar(&o.caFile, "ca", "", "the `file` with the CAs of the registry and the edge, beside those of the system and your login")
	flags.IntVar(&o.parallel, "parallel", defaultParallel, "how many files are fetched at a time")
	flags.BoolVar(&o.overwrite, "overwrite", false, "replace files in the folder that differ")
	return cli.WithJSON(cmd)
}

func (o *options) run(cmd *cobra.Command, text string) error {
	image, err := o.image(cmd, text)
	if err = cmp.Or(err, o.check()); err != nil {
		return err
	}
	platforms, err := transfer.ParsePlatforms([]string{cmp.Or(o.platform, runtime.GOOS+"/"+runtime.GOARCH)})
	if len(platforms) == 0 || err != nil {
		return fmt.Errorf("--platform %q is no platform: write one like linux/arm64", o.platform)
	}
	shown := &progress{out: cmd.ErrOrStderr(), terminal: tty.Is(cmd.ErrOrStderr())}
	from := &source{repository: image.Repository, progress: shown}
	release, err := o.connect(cmd, from)
	if err != nil {
		return err
	}
	defer release()
	done, err := o.pull(cmd.Context(), from, cmp.Or(image.Digest, image.Tag, "latest"), platforms)
	if errors.Is(err, context.Canceled) {
		return errors.New("the pull was interrupted: run it again to continue")
	} else if err != nil {
		return fmt.Errorf("pull %s: %w", text, err)
	}
	fetched := input.FormatBytes(done.FromCluster) + " from the cluster"
	if o.edge != "" {
		fetched = input.FormatBytes(done.FromEdge) + " through the edge and " + fetched
	}
	return cli.Printf(cmd, done, "%s has %s of %s@%s: fetched %s\n", o.to, cli.Count(len(done.Files), "file"), image.Repository, done.Digest, fetched)
}

// image parses the argument. A host at its beginning names the registry, unless a flag does.
func (o *options) image(cmd *cobra.Command, text string) (reference.Reference, error) {
	if cmd.Flags().Changed("data") {
		return imagename.Parse(cmd, text, reference.ToChange)
	}
	if host, _ := cli.CutHost(o.data, text); host != "" || cmd.Flags().Changed("server") {
		return imagename.ParseOffline(o.data, text)
	}
	image, err := reference.ParseReference(text)
	if err != nil {
		return image, err
	}
	if host, _, found := strings.CutLast(text, "/"+image.Repository); found && host != "" {
		o.data, err = remote.Server(host)
	}
	return image, err
}

func (o *options) check() error {
	switch {
	case o.to == "" || o.to == "-":
		return errors.New("the folder for the files is missing: name it with --to")
	case o.edge != "" && !strings.Contains(o.edge, "://"):
		return fmt.Errorf("--edge %q is no URL: write one like http://127.0.0.1:5000", o.edge)
	case o.parallel < 1 || o.parallel > maxParallel:
		return fmt.Errorf("--parallel: %d is not between 1 and %d", o.parallel, maxParallel)
	case (o.user == "") != (o.passwordFile == ""):
		return errors.New("--user and --password-file belong together: give both, or neither")
	case o.user != "" && !cli.IsRemote(o.data):
		return errors.New("--user needs a registry to log in to: name it with --server")
	}
	if err := input.CheckPath(o.to); err != nil {
		return fmt.Errorf("--to: %w", err)
	}
	return nil
}

// connect gives a source its registries.
func (o *options) connect(cmd *cobra.Command, s *source) (release func(), err error) {
	login := direct.Login{User: o.user}
	if login.Password, login.CA, err = direct.ReadLoginFiles(cmd, o.passwordFile, o.caFile); err != nil {
		return nil, err
	}
	cluster, releaseCluster, err := direct.Open(o.data, login)
	if s.cluster = cluster; err != nil || o.edge == "" {
		return releaseCluster, err
	}
	edge, releaseEdge, err := direct.Edge(o.edge, o.data, login, s.progress.warn)
	if err != nil {
		releaseCluster()
		return nil, fmt.Errorf("--edge: %w", err)
	}
	s.edge.Store(edge)
	return func() { releaseEdge(); releaseCluster() }, nil
}
