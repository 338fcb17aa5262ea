package contents

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/copies"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// NewCopyCommand returns the command 'atoll image copy'.
func NewCopyCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "copy IMAGE REPOSITORY[:TAG]", SuggestFor: []string{"promote", "retag"},
		Short: "Give an image another name, with its signatures",
		Long: `Copy an image inside the cluster, with its platforms, signatures and all else that is
attached to it. Its digest stays, and no layer is moved or stored again. If you give no tag,
the copy gets the source's tag. You need permission to pull the source and push to the target.`,
		Example: "  atoll image copy dev/app:1 prod/app:1",
		Args:    cobra.ExactArgs(2),
		PreRunE: checkInside,
		RunE: func(cmd *cobra.Command, args []string) error {
			from, err := resolve(cmd, args[0], reference.ToChange)
			if err != nil {
				return err
			}
			to, err := imagename.Parse(cmd, args[1], reference.ToChange)
			if err != nil {
				return err
			}
			if to.Digest != "" {
				return errors.New("a copy has the digest of its image: name it REPOSITORY or REPOSITORY:TAG")
			}
			name, named := nameOf(from)
			image := copies.OfImage{Repository: from.Repository, Reference: named}
			asked := copies.CopyImageInput{OfImage: image, To: to.Repository, Tag: cmp.Or(to.Tag, from.Tag)}
			return cli.Show(cmd, copies.CopyImage, asked, func(w io.Writer, copied *copies.Copied) error {
				return printCopied(w, name, copied)
			})
		},
	})
}

// checkInside refuses every unknown host, since other tools copy between registries with the same words.
func checkInside(cmd *cobra.Command, args []string) error {
	for _, text := range args {
		name, err := imagename.Resolve(cmd, text, reference.ToChange)
		if len(name.Warnings) > 0 || api.StatusOf(err) == http.StatusBadRequest {
			return fmt.Errorf("%s names a registry, and a copy stays inside this cluster: leave the host out, or use 'atoll image import' or 'atoll mirror'", text)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func printCopied(w io.Writer, from string, copied *copies.Copied) error {
	to := strings.TrimSuffix(copied.Repository+":"+copied.Tag, ":")
	for _, finding := range copied.Findings {
		name := finding.Name
		if strings.HasSuffix(name, "@"+copied.Digest) {
			name = to
		}
		fmt.Fprintf(w, "%s %s: %s\n", finding.Kind, name, cli.OneLine(finding.Message))
	}
	if copied.Unchanged {
		_, err := fmt.Fprintf(w, "nothing was changed: %s@%s is there already\n", to, copied.Digest)
		return err
	}
	_, err := fmt.Fprintf(w, "copied %s to %s@%s, with %s\n", from, to, copied.Digest, cli.Count(copied.Manifests, "new manifest"))
	return err
}
