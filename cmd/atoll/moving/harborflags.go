package moving

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/harbor"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/distribution"
)

// harborFlags are those of 'atoll image import --harbor'.
type harborFlags struct {
	address, secrets, storage string
	images, sync, compare     bool
	removeMany                bool
	signedBy                  []string
	options                   harbor.Options
}

// The flags that shape the printed file, and those that only a copy of images takes.
var (
	fileFlags  = []string{"login-prefix", "no-webhooks", "secrets", "signed-by", "former-source"}
	imageFlags = []string{"repositories", "platforms", "prefix", "as", "dry-run", "overwrite", "parallel", "sync"}
)

var (
	loginPrefix = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]*:$`)
	signedBy    = regexp.MustCompile(`^(?:([a-z0-9._-]+(?:/cosign|/notation)?)=)?([a-z0-9][a-z0-9._-]*)$`)
)

// maxSecretsBytes has room for the hashes of 100,000 accounts.
const maxSecretsBytes = 32 << 20

func (h *harborFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&h.address, "harbor", "", "print a file for 'atoll cluster apply' with what the Harbor at `URL` has configured")
	flags.BoolVar(&h.images, "images", false, "with --harbor: copy its images instead, with their push and pull times")
	flags.BoolVar(&h.sync, "sync", false, "with --images: also move the images to history that Harbor has deleted since an earlier import")
	flags.BoolVar(&h.removeMany, "remove-many", false, "confirm that --sync may remove a large part of what came from Harbor")
	flags.BoolVar(&h.compare, "compare", false, "with --harbor: list how this cluster differs from it, change nothing, and fail unless they agree")
	flags.StringVar(&h.storage, "storage", "", "with --images or --compare: Harbor's `FOLDER` of images, for the manifests that it refuses or does not list")
	flags.StringVar(&h.secrets, "secrets", "", "with --harbor: `FILE` with the hashes of its robots and users, as psql prints the query above")
	flags.StringSliceVar(&h.signedBy, "signed-by", nil, "with --harbor: the `SIGNERS` of projects that enforce signatures, each as NAME or PROJECT=NAME")
	flags.StringVar(&h.options.FormerSource, "former-source", "", "with --harbor: the external `HOST` name that it had at earlier runs, if that has changed")
	flags.StringVar(&h.options.LoginPrefix, "login-prefix", "", "with --harbor: the `PREFIX` that names from its directory or issuer have here; ldap: or sso: by default")
	flags.BoolVar(&h.options.NoWebhooks, "no-webhooks", false, "with --harbor: leave its webhooks out, so that they don't announce the imported images")
}

func (h *harborFlags) check(cmd *cobra.Command, args []string) error {
	firstGiven := func(names ...string) string {
		if i := slices.IndexFunc(names, cmd.Flags().Changed); i >= 0 {
			return "--" + names[i]
		}
		return ""
	}
	if h.removeMany && !h.sync {
		return input.Advice("--remove-many confirms what --sync removes: add --sync, or leave it out")
	}
	if h.address == "" {
		if flag := cmp.Or(firstGiven("harbor", "images", "sync", "compare", "storage"), firstGiven(fileFlags...)); flag != "" {
			return input.Advice(flag + " requires Harbor's address: write --harbor https://harbor.example.net")
		}
		return nil
	}
	patterns, _ := cmd.Flags().GetStringSlice("repositories")
	switch waits, _ := cmd.Flags().GetBool("wait"); {
	case len(args) > 0:
		return input.Advice("--harbor names the source: give no other, and add --images to copy its images")
	case !waits:
		return input.Advice("a node can't read Harbor's API: leave out --wait=false")
	case h.compare && (h.images || firstGiven(imageFlags...) != ""):
		return input.Advice("--compare looks at the whole site, and changes nothing: leave out " + cmp.Or(firstGiven(imageFlags...), "--images"))
	case h.images && firstGiven(fileFlags...) != "":
		return input.Advice(firstGiven(fileFlags...) + " is about the printed file: leave it out with --images")
	case !h.images && !h.compare && firstGiven(append(imageFlags, "storage")...) != "":
		return input.Advice(firstGiven(append(imageFlags, "storage")...) + " is about images: add --images, or leave it out")
	case slices.ContainsFunc(patterns, func(pattern string) bool { return !strings.ContainsAny(pattern, "/*") }):
		return input.Advice("--repositories: names in Harbor begin with a project, so write them like payments/api or payments/**")
	case h.sync && (firstGiven("as") != "" || namesImages(patterns)):
		return input.Advice("--sync works on whole repositories under their own names: leave out --as, and tags and digests in --repositories")
	case cmd.Flags().Changed("login-prefix") && !loginPrefix.MatchString(h.options.LoginPrefix):
		return input.Advice("--login-prefix: give the prefix from auth.ldap or auth.issuers with its colon, like ldap:")
	}
	return nil
}

func namesImages(patterns []string) bool {
	return strings.ContainsAny(strings.Join(patterns, ""), ":@")
}

// readOptions returns those for a translation.
func (h *harborFlags) readOptions(cmd *cobra.Command) (options harbor.Options, _ error) {
	options = h.options
	options.SignedBy = map[string][]string{}
	for _, entry := range h.signedBy {
		found := signedBy.FindStringSubmatch(strings.TrimSpace(entry))
		if found == nil {
			return options, fmt.Errorf("--signed-by: %q names no signer: write it like release, payments=release or payments/notation=release", entry)
		}
		options.SignedBy[found[1]] = append(options.SignedBy[found[1]], found[2])
	}
	if !cmd.Flags().Changed("secrets") {
		return options, nil
	}
	text, err := cli.ReadText(cmd.InOrStdin(), "--secrets", h.secrets, maxSecretsBytes)
	if err != nil {
		return options, err
	}
	if options.Hashes, err = harbor.ReadHashes([]byte(text)); err != nil {
		return options, fmt.Errorf("--secrets %s: %w", h.secrets, textfile.Explain(text, err))
	}
	return options, nil
}

// openStorage returns nil without the flag.
func (h *harborFlags) openStorage() (transfer.Files, error) {
	if h.storage == "" {
		return nil, nil
	}
	if folder := distribution.Open(h.storage); folder != nil {
		return folder, nil
	}
	return nil, fmt.Errorf("--storage: %s has no docker/registry/v2 that you may read: name the folder of Harbor's registry, like /data/registry", h.storage)
}
