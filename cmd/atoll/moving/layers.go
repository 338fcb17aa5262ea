package moving

import (
	"bufio"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api/copies"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer"
)

// layersHeader is the first line of a list of layers.
const layersHeader = "# layers of an atoll cluster"

// NewLayersCommand returns the command 'atoll image layers'.
func NewLayersCommand() *cobra.Command {
	return cli.WithData(&cobra.Command{
		Use: "layers", Short: "List the layers that this site has, for another site's export", Args: cobra.NoArgs,
		Long: `Print the digests of the layers and configs of all images that you may pull, and no names.
Carry the list to the other site, where 'atoll image export --since' leaves these out.`,
		Example: "  atoll image layers > layers.txt",
		RunE: func(cmd *cobra.Command, _ []string) error {
			out := bufio.NewWriter(cmd.OutOrStdout())
			fmt.Fprintln(out, layersHeader)
			err := cli.Pages(cmd.Context(), cli.Data(cmd), copies.ListLayers, copies.ListLayersInput{}, func(layers []copies.HeldLayer) error {
				for _, layer := range layers {
					fmt.Fprintln(out, layer.Digest)
				}
				return nil
			})
			if err != nil {
				return err
			}
			return out.Flush()
		},
	})
}

// readLayers adds the digests of such a list to a set. It reports false for any other file.
func readLayers(name string, blobs map[string]bool) (isList bool, _ error) {
	file, _, err := transfer.OpenFile(name)
	if err != nil {
		return false, nil //nolint:nilerr // It may be a folder, and the reader of layouts has the words for the rest.
	}
	defer file.Close()
	lines := bufio.NewScanner(transform.NewReader(file, unicode.BOMOverride(transform.Nop))) // PowerShell writes UTF-16.
	if !lines.Scan() || strings.TrimSpace(lines.Text()) != layersHeader {
		return false, nil
	}
	for number := 2; lines.Scan(); number++ {
		line := strings.TrimSpace(lines.Text())
		if line != "" && line[0] != '#' && reference.CheckDigest(line) != nil {
			return true, fmt.Errorf("line %d is no digest: write the list again with 'atoll image layers'", number)
		}
		blobs[line] = true
	}
	return true, lines.Err()
}

// mounts implements transfer.Options.Mounts.
func (f *importFlags) mounts(ctx context.Context, repository, digest string) bool {
	held, err := cli.Do(ctx, f.data, copies.ListLayers, copies.ListLayersInput{Digest: digest, For: repository})
	return err == nil && len(held.Items) > 0
}
