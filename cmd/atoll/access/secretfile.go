package access

import (
	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata/yamltext"
)

// secretFile is a flag that names a file with a robot's secret.
type secretFile struct {
	Secret access.Secret
	path   string
	cmd    *cobra.Command
}

func (s *secretFile) addFlag(cmd *cobra.Command) {
	s.cmd = cmd
	cmd.Flags().Var(s, "secret-file", "use the secret in `FILE`, with 32 or more random characters, instead of a new one")
}

func (s *secretFile) String() string { return s.path }
func (s *secretFile) Type() string   { return "string" }

func (s *secretFile) Set(path string) error {
	secret, err := textfile.ReadSecret(path)
	cli.PrintWarnings(s.cmd.ErrOrStderr(), yamltext.DoubtValue("the secret in "+path, secret))
	s.Secret, s.path = access.Secret(secret), path
	return err
}
