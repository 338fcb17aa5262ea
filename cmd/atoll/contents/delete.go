package contents

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/reference"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/operator/socket"
)

const (
	// wildcards make a name a pattern.
	wildcards = "*?"
	// signatureTags begins the patterns that also match tags which are attached to another image.
	signatureTags = "sha256-"
)

// deleter deletes tags, images and repositories for a command.
type deleter struct {
	cmd             *cobra.Command
	forever, dryRun bool
	// history leaves repositories as they are, and deletes what their history keeps.
	history bool
	// toldUndo says that the way back has been named, which is done once.
	toldUndo bool
}

// forCommand gives a command the flag --forever, and returns it.
func (d *deleter) forCommand(cmd *cobra.Command) *cobra.Command {
	d.cmd = cmd
	cmd.Flags().BoolVar(&d.forever, "forever", false, "delete its history too, so that it can't be restored; also for what is deleted already")
	cli.AddYesFlag(cmd)
	cmd.Flag("yes").Usage += ", and delete what runs without a question"
	return cmd
}

// NewDeleteCommand returns the command 'atoll delete'.
func NewDeleteCommand() *cobra.Command {
	d := &deleter{}
	cmd := d.forCommand(&cobra.Command{
		Use:   "delete IMAGE...",
		Short: "Delete repositories, tags or images, also by patterns",
		Long: `Delete each REPOSITORY, REPOSITORY:TAG or REPOSITORY@DIGEST. Repositories and tags can be
patterns with * and ?. A pattern for tags leaves out immutable ones, and signatures
(like sha256-HEX.sig) unless it begins with sha256-.

An image takes its platforms and signatures along, and what something else needs is named and
stays. A platform that an index lists is refused: delete the index. Deleting a tag keeps its
image, also as REPOSITORY:TAG@DIGEST. With --forever, the tag's current and earlier images are
deleted too; 'atoll cluster gc --skip-grace' then frees their space.

On a terminal, a command that deletes several things for good first lists them and counts
down ten seconds, unless you give --yes. If a site reports something as running, it names
the places and asks. Without a terminal, that requires --yes.

--history deletes nothing that can be pulled, only the repositories' deleted images.`,
		Example:    "  atoll delete 'ci/**:pr-*' --dry-run\n  atoll delete team/app@5a1c6bd7f3b0 --forever\n  atoll delete --history 'ci/**'",
		SuggestFor: []string{"rm", "rmi"},
		Args:       cobra.MinimumNArgs(1),
		RunE:       func(_ *cobra.Command, args []string) error { return d.deleteAll(args) },
	})
	cmd.Flags().BoolVar(&d.dryRun, "dry-run", false, "show what would be deleted")
	cmd.Flags().BoolVar(&d.history, "history", false, "delete only what history keeps of these repositories, for good")
	return cli.WithData(cmd)
}

// deleteAll deletes nothing before it has understood all arguments. It goes on after what the registry refuses.
func (d *deleter) deleteAll(args []string) error {
	d.forever = d.forever || d.history
	var all []reference.Reference
	for _, arg := range args {
		found, err := d.expand(arg)
		if err != nil || len(found) == 0 {
			return fmt.Errorf("%s: %w; nothing was deleted", arg, cmp.Or(err, errors.New("nothing matches")))
		}
		if d.history && (found[0].Tag != "" || found[0].Digest != "") {
			return fmt.Errorf("%s: --history takes repositories, without a tag or digest; nothing was deleted", arg)
		}
		all = append(all, found...)
	}
	if err := d.announce(all...); err != nil {
		return err
	}
	var faults []error
	done := map[reference.Reference]bool{}
	for _, ref := range all {
		if done[ref] || done[reference.Reference{Repository: ref.Repository}] {
			continue
		}
		err := d.delete(ref)
		done[ref], faults = err == nil, append(faults, err)
		if err != nil && api.StatusOf(err) >= http.StatusInternalServerError {
			break
		}
	}
	return errors.Join(faults...)
}

// deleteOne announces and deletes a single image, tag or repository.
func (d *deleter) deleteOne(ref reference.Reference) error {
	if err := d.announce(ref); err != nil {
		return err
	}
	return d.delete(ref)
}

// expand returns what an argument names.
func (d *deleter) expand(arg string) (found []reference.Reference, err error) {
	if !strings.ContainsAny(arg, wildcards) {
		ref, err := resolve(d.cmd, arg, reference.ToDelete)
		if ref.Tag != "" {
			ref.Digest = ""
		}
		if err == nil && d.dryRun && (!d.forever || ref.Tag == "") {
			err = d.exists(ref)
		}
		return []reference.Reference{ref}, err
	}
	if arg, err = imagename.Pattern(d.cmd, arg, reference.ToDelete); err != nil {
		return nil, err
	}
	arg, digest, byDigest := strings.Cut(arg, "@")
	pattern, tags, byTag := strings.Cut(arg, ":")
	short := shortForm.MatchString(digest)
	if pattern == "" || byDigest && (byTag || !short && reference.CheckDigest(digest) != nil) {
		return nil, errors.New("write REPOSITORIES, REPOSITORIES:TAGS or REPOSITORIES@DIGEST, with at least 6 digits of the digest")
	}
	names, err := d.repositories(pattern)
	if err == nil && short {
		digest, err = completeDigest(d.cmd.Context(), cli.Data(d.cmd), digest, names...)
	}
	for i := 0; i < len(names) && err == nil; i++ {
		ref := reference.Reference{Repository: names[i], Digest: digest}
		if byTag {
			found, err = d.appendTags(found, ref.Repository, tags)
		} else if err = d.exists(ref); err == nil {
			found = append(found, ref)
		}
		if api.StatusOf(err) == http.StatusNotFound {
			err = nil
		}
	}
	return found, err
}

// exists fails for what is not there; with --forever, unless history has it.
func (d *deleter) exists(ref reference.Reference) (err error) {
	if named := cmp.Or(ref.Digest, ref.Tag); named != "" {
		_, err = cli.Run(d.cmd, contents.GetImage, contents.GetImageInput{Repository: ref.Repository, Reference: named})
	} else {
		_, err = cli.Run(d.cmd, contents.GetRepository, contents.InRepository{Repository: ref.Repository})
	}
	if !d.forever || api.StatusOf(err) != http.StatusNotFound {
		return err
	}
	in := contents.ListImagesInput{Repository: ref.Repository}
	unlisted := cli.Pages(d.cmd.Context(), cli.Data(d.cmd), contents.ListDeletedImages, in, func(page []contents.UntaggedImage) error {
		if slices.ContainsFunc(page, func(m contents.UntaggedImage) bool { return ref.Digest == "" || m.Digest == ref.Digest }) {
			err = nil
		}
		return nil
	})
	return cmp.Or(unlisted, err)
}

// literal returns what comes before a pattern's first wildcard.
func literal(pattern string) string { return pattern[:strings.IndexAny(pattern+"*", wildcards)] }

func (d *deleter) repositories(pattern string) (names []string, err error) {
	among, err := policy.ParseRepositories(pattern)
	if err != nil {
		return nil, err
	}
	if d.forever { // Usage also has the repositories that only history keeps.
		above, _ := path.Split(literal(pattern))
		rows, err := fetchUsage(d.cmd.Context(), cli.Data(d.cmd), strings.TrimSuffix(above, "/"), 0)
		for _, row := range rows {
			if !row.IsPrefix() && among.Has(row.Name) {
				names = append(names, row.Name)
			}
		}
		return names, err
	}
	in := contents.ListRepositoriesInput{Search: strings.TrimSuffix(literal(pattern), "/")}
	err = cli.Pages(d.cmd.Context(), cli.Data(d.cmd), contents.ListRepositories, in, func(page []contents.Repository) error {
		for _, repository := range page {
			if among.Has(repository.Name) {
				names = append(names, repository.Name)
			}
		}
		return nil
	})
	return names, err
}

func (d *deleter) appendTags(found []reference.Reference, repository, pattern string) ([]reference.Reference, error) {
	in := contents.ListTagsInput{Repository: repository, Prefix: literal(pattern)}
	err := cli.Pages(d.cmd.Context(), cli.Data(d.cmd), contents.ListTags, in, func(page []contents.Tag) error {
		for _, tag := range page {
			switch matches, err := path.Match(pattern, tag.Name); {
			case err != nil:
				return err
			case !matches, isAttached(tag) && !strings.HasPrefix(pattern, signatureTags):
			case tag.Immutable:
				fmt.Fprintf(d.cmd.ErrOrStderr(), "tag %s:%s is immutable, and stays\n", repository, tag.Name)
			default:
				found = append(found, reference.Reference{Repository: repository, Tag: tag.Name})
			}
		}
		return nil
	})
	return found, err
}

// isAttached goes by a tag's name if the registry is of a release that does not tell.
func isAttached(tag contents.Tag) bool {
	if tag.AttachedTo == nil {
		return attachment.NamedAfter(tag.Name) != ""
	}
	return *tag.AttachedTo != ""
}

// announce asks about what runs, and counts down on a terminal before several things go for good. A repository counts as several.
func (d *deleter) announce(all ...reference.Reference) error {
	if err := d.askIfRunning(all); err != nil {
		return err
	}
	if !d.forever || d.dryRun || !cli.Watched(d.cmd) || len(all) == 1 && (all[0].Tag != "" || all[0].Digest != "") {
		return nil
	}
	lines := make([]string, len(all))
	for i, ref := range all {
		_, lines[i] = d.describe(ref)
	}
	return cli.CountDown(d.cmd, lines)
}

// describe returns the route that deletes something, its name, and what it is in words.
func (d *deleter) describe(ref reference.Reference) (name, what string) {
	name, _ = nameOf(ref)
	switch {
	case d.history:
		return ref.Repository, "the history of " + ref.Repository
	case ref.Digest != "":
		return name, "image " + name + " and all its tags"
	case ref.Tag == "":
		return ref.Repository, "repository " + ref.Repository
	}
	return name, "tag " + name
}

// delete deletes an image, a tag or a repository, and says so.
func (d *deleter) delete(ref reference.Reference) error {
	name, what := d.describe(ref)
	did := "would delete"
	var spared []contents.SparedManifest
	var err error
	if d.dryRun {
		err = d.foresee(ref)
	} else {
		did = "deleted"
		spared, err = d.send(ref)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if d.forever {
		what += " forever"
	}
	if len(spared) > 0 {
		what += ", except:"
	}
	for _, one := range spared {
		what += "\n  " + one.Sentence()
	}
	_, err = fmt.Fprintln(d.cmd.OutOrStdout(), did, what)
	if !d.dryRun && !d.forever && !d.toldUndo {
		fmt.Fprintln(d.cmd.ErrOrStderr(), undoNote(ref))
		d.toldUndo = true
	}
	return err
}

func undoNote(ref reference.Reference) string {
	if ref.Tag == "" && ref.Digest == "" {
		return "note: 'atoll repository restore REPOSITORY' brings a repository back, while history keeps it"
	}
	return "note: 'atoll tag restore REPOSITORY:TAG' brings a tag back with its image, while history keeps it"
}

// send asks the API for the deletion that describe names, and returns what stays.
func (d *deleter) send(ref reference.Reference) (_ []contents.SparedManifest, err error) {
	forGood := contents.ForGood{Forever: d.forever}
	switch {
	case d.history:
		_, err = cli.Run(d.cmd, contents.DeleteHistory, contents.InRepository{Repository: ref.Repository})
		return nil, err
	case ref.Tag == "" && ref.Digest == "":
		_, err = cli.Run(d.cmd, contents.DeleteRepository, contents.DeleteRepositoryInput{Repository: ref.Repository, ForGood: forGood})
		return nil, err
	}
	in := contents.DeleteAndReportInput{Repository: ref.Repository, Reference: cmp.Or(ref.Digest, ref.Tag), ForGood: forGood}
	report, err := cli.Run(d.cmd, contents.DeleteAndReport, in)
	switch {
	case err == nil:
		return report.Spared, nil
	case !lacksRoute(err):
	case ref.Digest != "":
		_, err = cli.Run(d.cmd, contents.DeleteImage, contents.DeleteImageInput{Repository: ref.Repository, Digest: ref.Digest, ForGood: forGood})
	default:
		_, err = cli.Run(d.cmd, contents.DeleteTag, contents.DeleteTagInput{Repository: ref.Repository, Tag: ref.Tag, ForGood: forGood})
	}
	return nil, err
}

// lacksRoute reports whether a node is of a release before the route that was called.
func lacksRoute(err error) bool {
	refused, ok := errors.AsType[*api.Error](err)
	return ok && refused.Code == "route_unknown" || errors.Is(err, socket.ErrOlderRelease)
}

// foresee returns the refusal that a deletion would get for lack of a right, or for an immutable tag.
func (d *deleter) foresee(ref reference.Reference) error {
	about, err := cli.Run(d.cmd, contents.GetRepository, contents.InRepository{Repository: ref.Repository})
	whole, needs := ref.Tag == "" && ref.Digest == "", "delete"
	if whole {
		needs = "admin"
	}
	switch {
	case api.StatusOf(err) == http.StatusNotFound: // Only history has it.
		return nil
	case err != nil:
		return err
	case !slices.Contains(about.Rights, needs):
		return &api.Error{Status: http.StatusForbidden, Message: "this would be refused: it requires the permission " + needs}
	case d.history:
		return nil
	}
	in := contents.ListTagsInput{Repository: ref.Repository, Prefix: ref.Tag}
	return cli.Pages(d.cmd.Context(), cli.Data(d.cmd), contents.ListTags, in, func(page []contents.Tag) error {
		for _, tag := range page {
			if tag.Immutable && (whole || tag.Name == ref.Tag || tag.Digest == ref.Digest) {
				return &api.Error{Status: http.StatusConflict, Message: "this would be refused: tag " + tag.Name + " is immutable"}
			}
		}
		return nil
	})
}
