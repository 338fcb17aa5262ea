package harbor

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/transfer"
)

// Harbor's description of a repository is Markdown. It becomes the README, and its first line the description. The README ends with a
// checksum that no page shows, by which a later run knows that nobody has edited it.

const (
	maxSummaryBytes = 256
	maxReadmeBytes  = 63 << 10
	checksumLine    = "\n\n[imported-from-harbor]: #"
)

// describedAs returns the description and the README for Harbor's text.
func describedAs(text string) (summary, readme string) {
	text = strings.TrimSpace(brief.Cut(text, maxReadmeBytes))
	if text == "" {
		return "", ""
	}
	first, rest, _ := strings.Cut(text, "\n")
	if strings.HasPrefix(first, "#") && rest != "" { // A title mostly repeats the name.
		first, _, _ = strings.Cut(strings.TrimSpace(rest), "\n")
	}
	summary = oneLine(brief.Cut(oneLine(strings.TrimLeft(first, "# ")), maxSummaryBytes))
	return summary, fmt.Sprintf("%s%s%.4x\n", text, checksumLine, sha256.Sum256([]byte(text)))
}

// isUnedited reports whether a description and a README are empty, or as an import has left them.
func isUnedited(summary, readme string) bool {
	text, _, _ := strings.Cut(readme, checksumLine)
	importedSummary, importedReadme := describedAs(text)
	return summary == importedSummary && readme == importedReadme
}

// Describe gives the imported repositories their descriptions. With sync, it also removes those that Harbor has removed.
func (s *Images) Describe(ctx context.Context, cluster Cluster, selections []transfer.Selection, sync bool) error {
	all, err := s.catalog()
	if err != nil {
		return err
	}
	for _, selection := range selections {
		text := all.repositories[selection.From]
		if text == "" && !sync {
			continue
		}
		if err := s.describe(ctx, cluster, selection.To, text); err != nil && !isNotFound(err) {
			return fmt.Errorf("describe %s: %w", selection.To, err)
		}
	}
	return nil
}

func (s *Images) describe(ctx context.Context, cluster Cluster, repository, text string) error {
	details, err := cli.Do(ctx, cluster.Data, contents.GetRepository, contents.InRepository{Repository: repository})
	if err != nil {
		return err
	}
	old, err := cli.Do(ctx, cluster.Data, contents.GetReadme, contents.InRepository{Repository: repository})
	if err != nil {
		return err
	}
	if old.Tag != "" { // It is that of an image.
		old.Text = ""
	}
	if len(text) > maxReadmeBytes {
		s.tell(fmt.Sprintf("the description of %s is cut to %d bytes", repository, maxReadmeBytes))
	}
	switch summary, readme := describedAs(text); {
	case readme == old.Text:
	case isUnedited(details.OwnDescription, old.Text):
		change := contents.DescriptionChange{Description: &summary, Readme: &readme}
		_, err = cli.Do(ctx, cluster.Data, contents.DescribeRepository, contents.DescribeRepositoryInput{Repository: repository, Body: change})
	case text != "":
		s.tell("the description of " + repository + " was written here, and stays")
	}
	return err
}
