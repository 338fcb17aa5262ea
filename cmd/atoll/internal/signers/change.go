package signers

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/gates"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/signers"
)

// maxFileBytes is more than a signer can have, so that the cluster refuses a file that was read in part.
const maxFileBytes = 256 << 10

// settingFlags are the flags of 'atoll security signer add' and 'change'. Key, Root and CA name files until complete has read them.
type settingFlags struct {
	signers.SignerSettings
}

func newAddCommand() *cobra.Command {
	var f settingFlags
	return f.addTo(&cobra.Command{
		Use: "add NAME", Aliases: []string{"create"}, Short: "Add a signer: a key, a keyless identity, or a CA of notation",
		Long: `Add a signer. Give --key for cosign with a key; --root, --issuer and --identity for keyless
signatures; or --ca and --identity for notation. What it has signed earlier counts, too.`,
		Example: `  atoll security signer add release --key cosign.pub
  atoll security signer add github --issuer https://token.actions.githubusercontent.com --identity 'https://github.com/example/*' --root trusted_root.json
  atoll security signer add vendor --ca ca.crt --identity 'C=US, ST=WA, O=Example' --repositories 'vendor/**'`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return save(cmd, signers.AddSigner, api.WithBody(signers.NewSigner{Name: args[0], SignerSettings: f.SignerSettings}))
		},
	})
}

func newChangeCommand() *cobra.Command {
	var f settingFlags
	return f.addTo(&cobra.Command{
		Use: "change NAME", Short: "Replace the key, root, identity or repositories of a signer",
		Long: `Replace the given parts of a signer. Its signatures are verified anew, and those of a replaced
key stop counting at once. To move to a new key step by step, add it as a second signer.`,
		Example: "  atoll security signer change github --root trusted_root.json", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.Key == "" && f.Root == "" && f.CA == "" && f.Issuer == "" && f.Identity == "" && len(f.Repositories) == 0 {
				return errors.New("say what to change, with --key, --root, --ca, --issuer, --identity or --repositories")
			}
			return save(cmd, signers.ChangeSigner, signers.ChangeSignerInput{Name: args[0], Body: f.SignerSettings})
		},
	})
}

func (f *settingFlags) addTo(cmd *cobra.Command) *cobra.Command {
	cmd.PreRunE = f.complete
	flags := cmd.Flags()
	flags.StringVar(&f.Key, "key", "", "`FILE` with a public key: ECDSA, RSA or Ed25519")
	flags.StringVar(&f.Root, "root", "", "`FILE` with Sigstore's trusted root, for keyless signatures")
	flags.StringVar(&f.CA, "ca", "", "`FILE` with the certificates of root CAs, for notation")
	flags.StringVar(&f.Issuer, "issuer", "", "with --root, the `URL` of the OIDC issuer that certificates must name")
	flags.StringVar(&f.Identity, "identity", "", "with --root, a `PATTERN` for the whole name in certificates, where * is any text; with --ca, their subject")
	flags.StringSliceVar(&f.Repositories, "repositories", nil, "let its signatures count only in these repositories, or `PATTERNS` like team/**; ** for all")
	return cli.ForCluster(gates.WithDryRun(cmd, &f.DryRun))
}

// complete reads the files.
func (f *settingFlags) complete(cmd *cobra.Command, _ []string) error {
	cli.TrimEntries(f.Repositories)
	for name, value := range map[string]*string{"key": &f.Key, "root": &f.Root, "ca": &f.CA} {
		if !cmd.Flags().Changed(name) {
			continue
		}
		text, err := readFile(cmd.InOrStdin(), "--"+name, *value)
		switch {
		case err != nil:
			return err
		case strings.TrimSpace(text) == "":
			return fmt.Errorf("--%s: %s is empty", name, *value)
		case strings.Contains(text, "PRIVATE KEY-----"):
			return fmt.Errorf("--%s: %s has a private key, which was not sent: give only what is public, like cosign.pub", name, *value)
		}
		*value = text
	}
	return nil
}

// readFile returns the text of a file. Binary certificates (DER), which notation takes and Windows exports, become PEM.
func readFile(stdin io.Reader, flag, path string) (string, error) {
	if path == "-" {
		return cli.ReadOptional(stdin, flag, path, maxFileBytes)
	}
	content, err := textfile.Read(path)
	if err != nil {
		return "", fmt.Errorf("read %s: %w", flag, err)
	}
	if _, err := x509.ParseCertificate(content); err == nil {
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: content})), nil
	}
	text, err := textfile.Decode(content[:min(len(content), maxFileBytes)])
	if err != nil {
		return "", fmt.Errorf("read %s %s: %w", flag, path, err)
	}
	return strings.ToValidUTF8(text, "?"), nil // OpenSSL's descriptions may be in Latin-1.
}

func save[In any](cmd *cobra.Command, op api.Op[In, signers.Signer], in In) error {
	signer, err := cli.Run(cmd, op, in)
	if err != nil {
		return err
	}
	where := "in " + strings.Join(signer.Repositories, ", ")
	if slices.Equal(signer.Repositories, []string{"**"}) {
		where = "in all repositories"
	}
	return gates.PrintChange(cmd, signer, signer.Warnings, "signer "+signer.Name+" saved: its signatures count "+where)
}
