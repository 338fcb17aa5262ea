package access

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/tty"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// maxPasswordsBytes bounds what is read for two passwords.
const maxPasswordsBytes = 4 << 10

// NewPasswdCommand returns the command 'atoll account passwd'.
func NewPasswdCommand() *cobra.Command {
	return cli.WithData(&cobra.Command{
		Use: "passwd", SuggestFor: []string{"password"}, Short: "Change your own password", Args: cobra.NoArgs,
		Long: `Change your password at the registry that you have logged in to. That ends your sessions
and personal secrets. Without a terminal, standard input has two lines: the current
password and the new one.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			server, err := ownRegistry(cli.Data(cmd))
			if err != nil {
				return err
			}
			read := pipedPasswords
			if tty.File(cmd.InOrStdin()) != nil {
				read = typedPasswords
			}
			current, next, err := read(cmd)
			if err != nil {
				return err
			}
			if err := remote.ChangePassword(cmd.Context(), server, current, next); err != nil {
				return err
			}
			if login.IsWeakPassword(remote.User(server), next) {
				cli.PrintWarnings(cmd.OutOrStdout(), []string{login.WeakPasswordWarning})
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "password changed: log in again with 'atoll login %s'\n", server)
			return err
		},
	})
}

func pipedPasswords(cmd *cobra.Command) (current, next string, err error) {
	content, err := io.ReadAll(io.LimitReader(cmd.InOrStdin(), maxPasswordsBytes))
	if err != nil {
		return "", "", fmt.Errorf("read passwords: %w", err)
	}
	text, err := textfile.Decode(content)
	lines := strings.Split(textfile.Trim(text), "\n")
	if err != nil || len(lines) != 2 {
		return "", "", errors.New("standard input must have two lines: the current password and the new one")
	}
	return textfile.Trim(lines[0]), textfile.Trim(lines[1]), nil
}

func typedPasswords(cmd *cobra.Command) (current, next string, err error) {
	var typed []string
	for _, question := range []string{"Current password: ", "New password: ", "New password again: "} {
		password, err := loginPassword(cmd, question, false)
		if err != nil {
			return "", "", err
		}
		typed = append(typed, string(password))
	}
	if typed[1] != typed[2] {
		return "", "", errors.New("the new passwords differ: nothing was changed")
	}
	return typed[0], typed[1], nil
}
