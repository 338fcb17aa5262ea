package mirrors

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/direct"
	"github.com/atollregistry/atoll/cmd/atoll/internal/minage"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/mirrors"
)

// settingFlags are the flags of 'atoll mirror add' and 'change'.
type settingFlags struct {
	mirrors.MirrorSettings
	passwordFile, caFile string
}

func newAddCommand() *cobra.Command {
	var f settingFlags
	cmd := f.addTo(&cobra.Command{
		Use: "add NAME", Aliases: []string{"create"}, Short: "Add a mirror, which runs at once",
		Long: `Add a mirror. Each run makes the target's tags point at what the source's do, and brings
their signatures. With --delete, it also deletes every tag that matches and that the source
lacks. It waits for your confirmation before it overwrites a tag that somebody has pushed to the
target, moves many tags back, or deletes more than a tenth of the tags. With --delete, it also
waits if the source is a different cluster than before.`,
		Example: "  atoll mirror add west --from https://west.example.net --repositories 'team/**' --tags 'v*' --on-change",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if (f.From == "" && f.To == "") || len(f.Repositories) == 0 {
				return errors.New("say what to copy: give --from URL or --to URL, and --repositories, like 'team/**' or '**' for all")
			}
			return save(cmd, mirrors.AddMirror, api.WithBody(mirrors.NewMirror{Name: args[0], MirrorSettings: f.MirrorSettings}))
		},
	})
	cmd.Flag("tags").Usage += " (default all)"
	cmd.Flag("every").Usage += " (default 10m)"
	return cmd
}

func newChangeCommand() *cobra.Command {
	var f settingFlags
	cmd := f.addTo(&cobra.Command{
		Use: "change NAME", Short: "Change some settings of a mirror, and run it",
		Example: "  atoll mirror change west --password-file new.secret --delete=false",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return save(cmd, mirrors.ChangeMirror, mirrors.ChangeMirrorInput{Name: args[0], Body: f.MirrorSettings})
		},
	})
	cmd.Flags().BoolVar(&f.NoCA, "no-ca", false, "forget the CA that was given with --ca")
	cmd.MarkFlagsMutuallyExclusive("ca", "no-ca")
	return cmd
}

func save[In any](cmd *cobra.Command, op api.Op[In, mirrors.Mirror], in In) error {
	m, err := cli.Run(cmd, op, in)
	if err != nil {
		return err
	}
	cli.PrintWarnings(cmd.ErrOrStderr(), m.Warnings)
	return cli.Printf(cmd, m, "mirror %s %s\n'atoll mirror show %[1]s' tells how it is doing\n", m.Name, m.Rule())
}

func (f *settingFlags) addTo(cmd *cobra.Command) *cobra.Command {
	cmd.PreRunE = f.complete
	flags := cmd.Flags()
	flags.StringVar(&f.From, "from", "", "copy from the registry at `URL`")
	flags.StringVar(&f.To, "to", "", "copy to the registry at `URL`")
	cmd.MarkFlagsMutuallyExclusive("from", "to")
	f.User = flags.String("user", "", "log in there as `USER`; \"\" for no login")
	flags.StringVar(&f.passwordFile, "password-file", "", "log in there with the password or secret in `FILE`")
	flags.StringVar(&f.NodePasswordFile, "node-password-file", "", "log in with the password in the file `NAME` in each node's password-folder, which is read at each login")
	cmd.MarkFlagsMutuallyExclusive("password-file", "node-password-file")
	flags.StringVar(&f.caFile, "ca", "", "trust the CA in `FILE` for that registry's certificate")
	flags.StringSliceVar(&f.Repositories, "repositories", nil, "repositories at the source, or `PATTERNS` like team/**")
	flags.StringSliceVar(&f.Tags, "tags", nil, "only these tags, or `PATTERNS` like v*")
	flags.StringSliceVar(&f.Platforms, "platforms", nil, "of an index, only these `PLATFORMS`, like linux/amd64; or all")
	f.Prefix = flags.String("prefix", "", "put the repositories below `PREFIX` at the target; \"\" for no prefix")
	f.Strip = flags.String("strip", "", "take `COUNT` leading elements off names before they get the prefix; all leaves only the last")
	flags.StringVar(&f.Every, "every", "", "`TIME` between runs, like 30m or 1d")
	f.Delete = flags.Bool("delete", false, "delete tags that match and that the source lacks")
	f.OnChange = flags.Bool("on-change", false, "also copy each push at once; the source must be atoll")
	f.PublishPrivate = flags.Bool("publish-private", false, "also copy a private project to a place that is not private")
	flags.StringVar(&f.BandwidthLimit, "limit", "", "copy at most this `SIZE` of blobs a second, such as 50MiB; 0 for no limit")
	minage.AddFlags(flags, &f.AgeSettings)
	return cli.ForCluster(cmd)
}

// given returns nil for a flag that is not on the command line.
func given[T any](cmd *cobra.Command, name string, value *T) *T {
	if !cmd.Flags().Changed(name) {
		return nil
	}
	return value
}

// complete leaves out what was not given, and reads the files.
func (f *settingFlags) complete(cmd *cobra.Command, _ []string) (err error) {
	f.User, f.Prefix = given(cmd, "user", f.User), given(cmd, "prefix", f.Prefix)
	f.Strip = given(cmd, "strip", f.Strip)
	f.Delete, f.OnChange = given(cmd, "delete", f.Delete), given(cmd, "on-change", f.OnChange)
	f.PublishPrivate = given(cmd, "publish-private", f.PublishPrivate)
	cli.TrimEntries(f.Repositories, f.Tags, f.MinAgeExempt)
	f.Password, f.CA, err = direct.ReadLoginFiles(cmd, f.passwordFile, f.caFile)
	return err
}
