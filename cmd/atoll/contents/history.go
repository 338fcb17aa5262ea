package contents

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// parseTag reads a reference that has to name a tag.
func parseTag(cmd *cobra.Command, text string, use reference.Use) (reference.Reference, error) {
	ref, err := imagename.Parse(cmd, text, use)
	if err == nil && (ref.Tag == "" || ref.Digest != "") {
		err = fmt.Errorf("%s is not REPOSITORY:TAG", text)
	}
	return ref, err
}

func newTagHistoryCommand() *cobra.Command {
	return cli.WithJSON(&cobra.Command{
		Use:     "history IMAGE",
		Short:   "Show what a tag has pointed at, the newest change first",
		Example: "  atoll tag history team/app:latest",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ref, err := parseTag(cmd, args[0], reference.ToChange)
			if err != nil {
				return err
			}
			if err := checkKnownTag(cmd, ref); err != nil {
				return err
			}
			columns := []string{"TIME", "ACTION", "BY", "DIGEST", "PREVIOUS"}
			in := contents.GetTagHistoryInput{Repository: ref.Repository, Tag: ref.Tag}
			return cli.PrintList(cmd, contents.GetTagHistory, in, columns, func(c contents.TagChange) []string {
				previous := cli.Dash(shortDigest(c.Previous))
				if c.Previous != "" && !c.Restorable {
					previous += " (gone)"
				}
				return []string{date(&c.Time), c.Action, cli.Dash(person(c.Account)), cli.Dash(shortDigest(c.Digest)), previous}
			})
		},
	})
}

// checkKnownTag fails for a tag that neither exists nor has a history.
func checkKnownTag(cmd *cobra.Command, ref reference.Reference) error {
	in := contents.GetTagHistoryInput{Repository: ref.Repository, Tag: ref.Tag, Limit: 1}
	last, err := cli.Run(cmd, contents.GetTagHistory, in)
	if err != nil || len(last.Items) > 0 {
		return err
	}
	_, err = cli.Run(cmd, contents.GetImage, contents.GetImageInput{Repository: ref.Repository, Reference: ref.Tag})
	if api.StatusOf(err) == http.StatusNotFound {
		return fmt.Errorf("there is no tag %s:%s, and no history of it: 'atoll search' finds names", ref.Repository, ref.Tag)
	}
	return err
}

func newTagRestoreCommand() *cobra.Command {
	var digest string
	var at input.Moment
	cmd := &cobra.Command{
		Use:     "restore IMAGE",
		Aliases: []string{"undelete", "undo"},
		Short:   "Point a tag at an image that it named before",
		Long: `Undo a wrong push or a deletion of a tag. A deleted image comes back with its platforms and
signatures. This requires the push permission, and is refused for an immutable tag. A restore is a
change like any other, so a second one undoes the first.`,
		Example: "  atoll tag restore team/app:latest\n  atoll tag restore team/app:latest --at '2026-03-01 14:30'",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ref, err := parseTag(cmd, args[0], reference.ToChange)
			if err := cmp.Or(err, cli.NotBoth(cmd, "digest", "at"), cli.NotBoth(cmd, "digest", "previous"), cli.NotBoth(cmd, "at", "previous")); err != nil {
				return err
			}
			if cmd.Flags().Changed("digest") && reference.CheckDigest(digest) != nil {
				if digest, err = digestInHistory(cmd, cli.Data(cmd), ref, digest); err != nil {
					return fmt.Errorf("--digest: %w", err)
				}
			}
			if !at.IsZero() && at.Nanosecond() == 0 { // A time copied from the history includes that change.
				at.Time = at.Add(time.Second - time.Millisecond)
			}
			in := contents.RestoreTagInput{Repository: ref.Repository, Tag: ref.Tag, Digest: digest, At: at.Time}
			back, err := cli.Run(cmd, contents.RestoreTag, in)
			if err != nil {
				return fmt.Errorf("%s:%s: %w", ref.Repository, ref.Tag, err)
			}
			if digest == "" && at.IsZero() {
				fmt.Fprintln(cmd.ErrOrStderr(), "note: the same command would undo this again, so give --digest or --at in scripts")
			}
			return printRestored(cmd, back, fmt.Sprintf("%s:%s to %s", ref.Repository, ref.Tag, back.Digest))
		},
	}
	cmd.Flags().StringVar(&digest, "digest", "", "to the image with this `DIGEST`, or its beginning as the history shows it")
	cmd.Flags().Var(&at, "at", "to the image that it named at this `TIME`, or so long ago")
	cmd.Flags().Bool("previous", false, "to the image that it named before its last change, as without a flag")
	return cmd
}

func printRestored(cmd *cobra.Command, back *contents.Restored, what string) error {
	said := "restored " + what
	if back.WasThere {
		said = "there was no need to restore " + what + ": it is there already"
	}
	_, err := fmt.Fprintln(cmd.OutOrStdout(), said)
	return err
}

// digestInHistory completes the beginning of a digest that a tag has named.
func digestInHistory(cmd *cobra.Command, data string, ref reference.Reference, begin string) (string, error) {
	var found []string
	in := contents.GetTagHistoryInput{Repository: ref.Repository, Tag: ref.Tag}
	err := cli.Pages(cmd.Context(), data, contents.GetTagHistory, in, func(changes []contents.TagChange) error {
		for _, change := range changes {
			for _, digest := range []string{change.Digest, change.Previous} {
				_, sum, _ := strings.Cut(digest, ":")
				if begin != "" && (strings.HasPrefix(sum, begin) || strings.HasPrefix(digest, begin)) && !slices.Contains(found, digest) {
					found = append(found, digest)
				}
			}
		}
		if len(found) > 1 {
			return errors.New("several images of the tag's history begin with these digits: give more digits")
		}
		return nil
	})
	if err != nil || len(found) == 0 {
		return "", cmp.Or(err, errors.New("no image of the tag's history begins with these digits: 'atoll tag history' shows them"))
	}
	return found[0], nil
}

func newImageRestoreCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "restore IMAGE",
		Aliases: []string{"undelete", "undo"},
		Short:   "Bring back a deleted image by its digest, without its own tags",
		Args:    cobra.ExactArgs(1),
		Example: "  atoll image restore team/app@5a1c6bd7f3b0",
		RunE: func(cmd *cobra.Command, args []string) error {
			ref, err := resolve(cmd, args[0], reference.ToChange)
			if err != nil || ref.Digest == "" {
				return cmp.Or(err, fmt.Errorf("%s is not REPOSITORY@DIGEST: 'atoll image list --deleted' shows digests, and 'atoll tag restore' takes tags", args[0]))
			}
			name, _ := nameOf(ref)
			in := contents.RestoreImageInput{Repository: ref.Repository, Digest: ref.Digest}
			back, err := cli.Run(cmd, contents.RestoreImage, in)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			return printRestored(cmd, back, "image "+name)
		},
	}
}

func newRepositoryRestoreCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "restore REPOSITORY",
		Aliases: []string{"undelete", "undo"},
		Short:   "Bring back a deleted repository",
		Long: `Bring back the tags and images that a repository had when it was deleted. Tags that were
pushed since stay as they are. This requires the push permission.`,
		Args:    cobra.ExactArgs(1),
		Example: "  atoll repository restore team/app",
		RunE: func(cmd *cobra.Command, args []string) error {
			ref, err := imagename.Parse(cmd, args[0], reference.ToChange)
			if err != nil || ref.Tag != "" || ref.Digest != "" {
				return cmp.Or(err, fmt.Errorf("%s is an image: restore it with 'atoll tag restore', or name only the repository", args[0]))
			}
			back, err := cli.Run(cmd, contents.RestoreRepository, contents.InRepository{Repository: ref.Repository})
			if err != nil {
				return fmt.Errorf("%s: %w", ref.Repository, err)
			}
			said := fmt.Sprintf("restored repository %s with %s and %s", ref.Repository, cli.Count(back.Tags, "tag"), cli.Count(back.Images, "image"))
			if back.Skipped > 0 {
				said += fmt.Sprintf("; skipped %d that were pushed anew or are no longer kept", back.Skipped)
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), said)
			return err
		},
	}
}
