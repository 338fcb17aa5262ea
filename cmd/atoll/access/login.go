package access

import (
	"bufio"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/tty"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// NewLoginCommand returns the command 'atoll login'.
func NewLoginCommand() *cobra.Command {
	var user, ca string
	var passwordStdin, browser bool
	cmd := &cobra.Command{
		Use:   "login URL",
		Short: "Log in to a registry, so that other commands can use it",
		Long: `Log in to a registry with the name and password of 'docker login'. The login lasts 12 hours by default.
Commands use it when you give --server, or by default if there is no ./atoll-data.

If you have no password, as with single sign-on, use --browser. It prints an address that
you can open on any machine. Log in there, and paste the code that you get.`,
		Example: "  atoll login https://registry.example.net\n  atoll login --browser https://registry.example.net\n  atoll status",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			server, err := remote.Server(args[0])
			if err != nil {
				return err
			}
			if ca != "" {
				if ca, err = filepath.Abs(ca); err != nil {
					return err
				}
			}
			if err := cli.NotBoth(cmd, "browser", "username"); err != nil {
				return err
			}
			if ca == "" {
				ca = remote.FormerCA(cmd.Context(), server)
			}
			logIn := logInWithPassword
			if browser {
				logIn = logInWithCode
			}
			login, err := logIn(cmd, server, ca, user, passwordStdin)
			if unknown := (x509.UnknownAuthorityError{}); errors.As(err, &unknown) {
				return fmt.Errorf("%w: give this CA's certificate with --ca ('atoll dev' has it in registry/trust/ca.crt below its data folder), "+
					"or use 'atoll trust' for a cluster from 'atoll init'", err)
			}
			if err != nil {
				return err
			}
			if err := remote.Keep(server, login); err != nil {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "logged in to %s as %s until %s\n", server, cli.OneLine(login.User), login.Expires.Local().Format(time.DateTime))
			return nil
		},
	}
	cmd.Flags().StringVarP(&user, "username", "u", "", "name to log in with")
	cmd.Flags().BoolVar(&browser, "browser", false, "log in with a code from the web UI, without a password")
	cmd.Flags().BoolVar(&passwordStdin, "password-stdin", false, "read the password, or the code, from standard input")
	cmd.Flags().StringVar(&ca, "ca", "", "`FILE` with the CAs that sign the registry's certificate; later logins use it too, until you log out")
	return cmd
}

func logInWithPassword(cmd *cobra.Command, server, ca, user string, fromStdin bool) (login remote.Login, err error) {
	if user == "" {
		if user, err = ask(cmd, "Name: "); err != nil {
			return login, err
		}
	}
	password, err := loginPassword(cmd, "Password: ", fromStdin)
	if err != nil {
		return login, err
	}
	return remote.Begin(cmd.Context(), server, ca, user, string(password), clientName())
}

// logInWithCode takes a session that somebody has begun in a browser, on this machine or another one.
func logInWithCode(cmd *cobra.Command, server, ca, _ string, fromStdin bool) (login remote.Login, err error) {
	page, err := remote.CodePage(cmd.Context(), server, ca)
	if err != nil {
		return login, err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "Open this address in a browser, log in, and paste the code that you get:\n\n  %s\n\n", cli.OneLine(page))
	code, err := loginPassword(cmd, "Code: ", fromStdin)
	if err != nil {
		return login, err
	}
	return remote.Redeem(cmd.Context(), server, ca, strings.TrimSpace(string(code)))
}

// clientName is what a session from here is called.
func clientName() string {
	host, err := os.Hostname()
	if err != nil {
		return "atoll"
	}
	return "atoll on " + host
}

// ask asks a person something.
func ask(cmd *cobra.Command, question string) (string, error) {
	fmt.Fprint(cmd.ErrOrStderr(), question)
	answer, err := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
	if answer = strings.TrimSpace(answer); answer == "" {
		return "", errors.Join(errors.New("no name given: use --username"), err)
	}
	return answer, nil
}

// loginPassword reads a password or code, which a terminal does not show.
func loginPassword(cmd *cobra.Command, question string, fromStdin bool) (access.Secret, error) {
	input := tty.File(cmd.InOrStdin())
	if fromStdin || input == nil {
		return pipedPassword(cmd, true)
	}
	fmt.Fprint(cmd.ErrOrStderr(), question)
	password, err := term.ReadPassword(int(input.Fd()))
	fmt.Fprintln(cmd.ErrOrStderr())
	if err != nil {
		return "", fmt.Errorf("read the password: %w", err)
	}
	return access.Secret(password), nil
}

// NewLogoutCommand returns the command 'atoll logout'.
func NewLogoutCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "logout [URL]",
		Short:   "End the login to a registry, by default the last one",
		Args:    cobra.MaximumNArgs(1),
		Example: "  atoll logout registry.example.net",
		RunE: func(cmd *cobra.Command, args []string) error {
			server, err := remote.Last(), error(nil)
			if len(args) > 0 {
				server, err = remote.Server(args[0])
			}
			if err != nil {
				return err
			}
			if server == "" {
				return remote.ErrNoLogin
			}
			ended := remote.End(cmd.Context(), server)
			if err := remote.Forget(server); err != nil {
				return err
			}
			if ended != nil {
				return fmt.Errorf("the login is forgotten here, but its session goes on until it expires: %w", ended)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "logged out of %s\n", server)
			return nil
		},
	}
}
