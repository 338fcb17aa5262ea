package upstreams

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/minage"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/upstreams"
)

// settingFlags are the flags of 'atoll upstream add' and 'change'.
type settingFlags struct {
	upstreams.UpstreamSettings
	isDefault, keepRunning, noWatch, publicOnly bool
	passwordFile, caFile                        string
}

func newAddCommand() *cobra.Command {
	var f settingFlags
	return f.addTo(&cobra.Command{
		Use: "add NAME URL", Aliases: []string{"create"}, Short: "Add an upstream, whose images are then pulled as HOST/NAME/...",
		Long: `Add an upstream, whose images are then pulled as HOST/NAME/REPOSITORY. A login fetches only
public images, unless --repositories names others. docker.io becomes the default upstream.`,
		Example: "  atoll upstream add docker.io https://registry-1.docker.io --user ann --password-file token",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			f.URL = args[1]
			return save(cmd, upstreams.AddUpstream, api.WithBody(upstreams.NewUpstream{Name: args[0], UpstreamSettings: f.UpstreamSettings}))
		},
	})
}

func newChangeCommand() *cobra.Command {
	var f settingFlags
	cmd := f.addTo(&cobra.Command{
		Use: "change NAME", Short: "Change some settings of an upstream; the others and its cache stay",
		Example: "  atoll upstream change docker.io --password-file new.token",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cmp.Or(cli.NotBoth(cmd, "no-login", "user"), cli.NotBoth(cmd, "no-ca", "ca")); err != nil {
				return err
			}
			return save(cmd, upstreams.ChangeUpstream, upstreams.ChangeUpstreamInput{Name: args[0], Body: f.UpstreamSettings})
		},
	})
	cmd.Flags().StringVar(&f.URL, "url", "", "fetch from this `URL`; a password has to be given again")
	cmd.Flags().BoolVar(&f.NoLogin, "no-login", false, "forget user and password")
	cmd.Flags().BoolVar(&f.NoCA, "no-ca", false, "forget the CA that was given with --ca")
	return cmd
}

func save[In any](cmd *cobra.Command, op api.Op[In, upstreams.Upstream], in In) error {
	u, err := cli.Run(cmd, op, in)
	if err != nil {
		return err
	}
	cli.PrintWarnings(cmd.ErrOrStderr(), u.Warnings)
	also := ""
	if u.Default {
		also = ", and by names that no repository here has"
	}
	if u.PublicOnly {
		also += "; its login fetches only public images"
	} else if u.User != "" {
		also += "; private images in " + strings.Join(u.Repositories, ", ") + " go to whoever may pull them here"
	}
	if u.KeepRunning {
		also += "; those that run are fetched whole"
	}
	if u.BandwidthLimit != "" {
		also += "; at most " + u.BandwidthLimit + " a second are fetched"
	}
	if u.NoWatch {
		also += "; it is not watched for withdrawals"
	}
	if u.AgeRule() != "" {
		also += "; it " + u.AgeRule()
	}
	return cli.Printf(cmd, u, "upstream %s saved: images of %s are pulled as HOST/%[1]s/REPOSITORY%[3]s\n", u.Name, u.URL, also)
}

func (f *settingFlags) addTo(cmd *cobra.Command) *cobra.Command {
	cmd.PreRunE = f.complete
	flags := cmd.Flags()
	flags.StringVar(&f.User, "user", "", "log in at the upstream as `USER`")
	flags.StringVar(&f.passwordFile, "password-file", "", "log in with the password or token in `FILE`")
	flags.StringVar(&f.NodePasswordFile, "node-password-file", "", "log in with the password in the file `NAME` in each node's password-folder, which is read at each login")
	cmd.MarkFlagsMutuallyExclusive("password-file", "node-password-file")
	flags.StringVar(&f.caFile, "ca", "", "also trust the CA in `FILE` for the upstream's certificate")
	flags.StringVar(&f.TTL, "ttl", "", "serve a tag for this `TIME` without a check, like 10m or 1d; by default 10s")
	flags.StringSliceVar(&f.Repositories, "repositories", nil,
		"fetch only these names of the upstream, or `PATTERNS` like acme/*, with the private ones that the login can read")
	flags.BoolVar(&f.publicOnly, "public-only", false, "use the login only for what anonymous clients can pull too, as without --repositories")
	flags.BoolVar(&f.keepRunning, "keep-running", false, "fetch its images that sites report as running, with all their platforms")
	flags.BoolVar(&f.isDefault, "default", false, "make this the default upstream, used for names that no repository here has, as docker's registry-mirrors requires")
	flags.BoolVar(&f.noWatch, "no-watch", false, "check its tags only when clients ask, so that withdrawals may go unnoticed")
	flags.StringVar(&f.BandwidthLimit, "limit", "", "fetch at most this `SIZE` of blobs a second, such as 50MiB; 0 for no limit")
	minage.AddFlags(flags, &f.AgeSettings)
	return cli.ForCluster(cmd)
}

// complete reads the files.
func (f *settingFlags) complete(cmd *cobra.Command, _ []string) (err error) {
	cli.TrimEntries(f.Repositories, f.MinAgeExempt)
	if cmd.Flags().Changed("keep-running") {
		f.KeepRunning = &f.keepRunning
	}
	if cmd.Flags().Changed("no-watch") {
		f.NoWatch = &f.noWatch
	}
	if cmd.Flags().Changed("public-only") {
		f.PublicOnly = &f.publicOnly
	}
	if cmd.Flags().Changed("default") {
		f.Default = &f.isDefault
	}
	if f.Password, err = cli.ReadSecret(cmd, "--password-file", f.passwordFile); err != nil {
		return err
	}
	if f.caFile != "" {
		if f.CA, err = textfile.ReadCA(f.caFile); err != nil {
			return fmt.Errorf("--ca %s: %w", f.caFile, err)
		}
	}
	return nil
}
