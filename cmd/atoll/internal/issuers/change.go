package issuers

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/issuers"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

// maxFileBytes is more than an issuer can have, so that the cluster refuses a file that was read in part.
const maxFileBytes = 256 << 10

// settingFlags are the flags of 'atoll issuer add' and 'change'. Keys, CA and Token name files until complete has read them.
type settingFlags struct {
	issuers.IssuerSettings
}

func newAddCommand() *cobra.Command {
	var f settingFlags
	chosen := map[string]*bool{}
	cmd := f.addTo(&cobra.Command{
		Use: "add NAME", Aliases: []string{"create"}, Short: "Add a Kubernetes cluster, GitHub Actions or GitLab CI",
		Long: `Add an issuer. NAME precedes the names of its workloads, as in group:NAME:NAMESPACE.
Give its public keys with --keys, or have the nodes fetch them from --url, which follows
their rotation. For GitHub and GitLab, the default is the URL of the public service.`,
		Example: `  kubectl get --raw /openid/v1/jwks > prod.jwks
  atoll issuer add prod --kubernetes --keys prod.jwks --audience registry.example.net
  atoll issuer add gh --github --require repository_owner_id=1234 --audience registry.example.net
  atoll issuer add ci --gitlab --url https://gitlab.example.net --audience registry.example.net`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			kinds := slices.DeleteFunc(slices.Collect(maps.Keys(chosen)), func(kind string) bool { return !*chosen[kind] })
			if len(kinds) != 1 {
				return errors.New("say what the issuer is, with one of --kubernetes, --github and --gitlab")
			}
			f.Kind = kinds[0]
			return save(cmd, issuers.AddIssuer, api.WithBody(issuers.NewIssuer{Name: args[0], IssuerSettings: f.IssuerSettings}))
		},
	})
	for kind, what := range map[string]string{login.Kubernetes: "a Kubernetes cluster", login.GitHub: "GitHub Actions", login.GitLab: "GitLab CI"} {
		chosen[kind] = cmd.Flags().Bool(kind, false, "the issuer is "+what)
	}
	return cmd
}

func newChangeCommand() *cobra.Command {
	var f settingFlags
	return f.addTo(&cobra.Command{
		Use: "change NAME", Short: "Replace the keys or settings of an issuer, or fetch its keys now",
		Long: `Replace the given parts of an issuer. Logins under a key that is gone end at once. A new URL
gets neither the old CA nor the old token. Without flags, the keys are fetched now.`,
		Example: "  atoll issuer change prod --keys prod.jwks", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return save(cmd, issuers.ChangeIssuer, issuers.ChangeIssuerInput{Name: args[0], Body: f.IssuerSettings})
		},
	})
}

func (f *settingFlags) addTo(cmd *cobra.Command) *cobra.Command {
	cmd.PreRunE = f.complete
	flags := cmd.Flags()
	flags.StringVar(&f.Audience, "audience", "", "the `NAME` that tokens must be for, usually the registry's host")
	flags.StringVar(&f.Keys, "keys", "", "`FILE` with fixed public keys, as a JSON Web Key Set; - for standard input")
	flags.StringVar(&f.URL, "url", "", "`URL` of the API server or the issuer, from which the nodes fetch the keys")
	flags.StringVar(&f.CA, "ca", "", "`FILE` with the CA of that server")
	flags.StringVar(&f.Token, "token-file", "", "`FILE` with a bearer token for that server, which the cluster stores")
	flags.StringSliceVar(&f.Require, "require", nil, "accept only tokens with `CLAIM=VALUE`, or with one of CLAIM=VALUE,VALUE; repeatable; a change replaces the whole list, and none empties it")
	flags.StringVar(&f.LoginLife, "login-life", "", "accept a token for this `DURATION` from when it was issued, even if it expires earlier; up to 24h, and 2h for a new issuer of pipelines")
	return cli.ForCluster(cmd)
}

// complete reads the files.
func (f *settingFlags) complete(cmd *cobra.Command, _ []string) (err error) {
	if slices.Equal(f.Require, []string{"none"}) {
		f.Require = []string{}
	}
	for i := 1; i < len(f.Require); i++ { // The flag has split a list of values at its commas.
		if claim, _, _ := strings.Cut(f.Require[i-1], "="); !strings.Contains(f.Require[i], "=") {
			f.Require[i] = claim + "=" + strings.TrimSpace(f.Require[i])
		}
	}
	for flag, value := range map[string]*string{"--keys": &f.Keys, "--ca": &f.CA} {
		if *value, err = cli.ReadOptional(cmd.InOrStdin(), flag, *value, maxFileBytes); err != nil {
			return err
		}
	}
	if f.Token != "" {
		if f.Token, err = cli.ReadToken(cmd.InOrStdin(), "--token-file", f.Token, maxFileBytes); err != nil {
			return err
		}
	}
	if f.Keys != "" {
		_, err = issuers.ParseKeys(f.Keys) // so that no private key is sent
	}
	return cmp.Or(err, outbound.CheckCA(f.CA))
}

func save[In any](cmd *cobra.Command, op api.Op[In, issuers.Issuer], in In) error {
	issuer, err := cli.RunLong(cmd, op, in)
	if err != nil {
		return err
	}
	cli.PrintWarnings(cmd.ErrOrStderr(), issuer.Warnings)
	terms := cli.Count(len(issuer.KeyIDs), "key") + ", requiring " + cmp.Or(strings.Join(issuer.Require, ", "), "only its audience")
	return cli.Printf(cmd, issuer, "issuer %s saved with %s; 'atoll project member add PROJECT %s --role reader' lets its workloads pull\n",
		issuer.Name, terms, issuer.Group)
}
