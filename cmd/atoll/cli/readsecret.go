package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/metadata/yamltext"
)

// ReadSecret reads the file of a flag, and warns of what pasting may have left around the secret.
// It returns nothing for a flag without a file.
func ReadSecret(cmd *cobra.Command, flag, path string) (string, error) {
	if path == "" {
		return "", nil
	}
	secret, err := textfile.ReadSecret(path)
	if err != nil {
		return "", fmt.Errorf("%s: %w", flag, err)
	}
	PrintWarnings(cmd.ErrOrStderr(), yamltext.DoubtValue("the secret in "+path, secret))
	return secret, nil
}

// ReadToken is ReadText for a file with one token.
func ReadToken(stdin io.Reader, what, path string, limit int64) (string, error) {
	text, err := ReadText(stdin, what, path, limit)
	if err != nil {
		return "", err
	}
	token, err := textfile.Word([]byte(text))
	switch {
	case err != nil:
		return "", fmt.Errorf("%s: %s: %w", what, path, err)
	case token == "":
		return "", fmt.Errorf("%s: %s is empty: check the command that has written it", what, path)
	}
	return token, nil
}
