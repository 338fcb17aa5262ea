package contents

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/oci/reference"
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

An image takes its platforms, their tags like 1-amd64, and its signatures along. The command
names every tag that goes, and what stays because something else needs it. A platform that an
index lists is refused: delete the index. Deleting a tag keeps its image, also as
REPOSITORY:TAG@DIGEST. With --forever, the tag's current and earlier images are deleted too, and
patterns also match deleted tags, unless an image of theirs is still pulled by its digest.
'atoll cluster gc --skip-grace' then frees the space.

On a terminal, a command that deletes several things for good first lists them and counts
down ten seconds, and any other asks before it deletes tags that you have not named, unless you
give --yes. If a site reports something as running, it names the places and asks. Without a
terminal, that requires --yes.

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

// deleteAll deletes nothing before it has understood all arguments.
func (d *deleter) deleteAll(args []string) error {
	d.forever = d.forever || d.history
	var all []wish
	for _, arg := range args {
		wishes, err := d.expand(arg)
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w; nothing was deleted", arg, err)
		case len(wishes) == 0:
			return nothingMatches(arg)
		case d.history && (wishes[0].Tag != "" || wishes[0].Digest != ""):
			return fmt.Errorf("%s: --history takes repositories, without a tag or digest; nothing was deleted", arg)
		}
		all = append(all, wishes...)
	}
	return d.run(all)
}

// deleteOne deletes a single image, tag or repository. typedTag is the tag by which the user has named it, if any.
func (d *deleter) deleteOne(ref reference.Reference, typedTag string) error {
	return d.run([]wish{{Reference: ref}}, typedTag)
}

// run has the server plan the deletions, asks about that plan, and carries it out. It goes on after what the registry refuses.
func (d *deleter) run(wishes []wish, typedTags ...string) error {
	all, err := d.planAll(wishes)
	if err != nil {
		return err
	}
	if err := d.announce(all, typedTags); err != nil {
		return err
	}
	var faults []error
	for _, one := range all {
		refused := d.refusalsOf(one)
		failed, canGoOn := d.carryOut(one)
		faults = slices.Concat(faults, refused, failed)
		if !canGoOn {
			break
		}
	}
	return errors.Join(faults...)
}

// refusalsOf returns what the plan says would be refused.
func (d *deleter) refusalsOf(one *deletion) (faults []error) {
	if one.plan != nil {
		return d.refusalsIn(one.repository, one.plan)
	}
	for _, w := range one.wishes {
		if w.pattern == "" || one.has(w) {
			faults = append(faults, d.refusal(w.Reference, one.fault))
		}
	}
	return faults
}

func (d *deleter) refusalsIn(repository string, plan *contents.DeletionPlan) (faults []error) {
	for _, refused := range plan.Refused {
		faults = append(faults, d.refusal(referenceIn(repository, refused.Reference), refused.Err()))
	}
	return faults
}

func (d *deleter) refusal(ref reference.Reference, err error) error {
	if d.dryRun && api.StatusOf(err) != http.StatusNotFound {
		err = fmt.Errorf("this would be refused: %w", err)
	}
	name, _ := d.describe(ref)
	return fmt.Errorf("%s: %w", name, err)
}

// announce asks about what runs. On a terminal, it counts down before several things go for good, of which a repository is a case. Before
// any other deletion, it asks if tags go that the user has not named.
func (d *deleter) announce(all []*deletion, typedTags []string) error {
	var references []reference.Reference
	var lines, otherTags []string
	for _, one := range all {
		for _, ref := range one.referencesOf(one.plan) {
			references = append(references, ref)
			_, what := d.describe(ref)
			lines = append(lines, what)
		}
		if one.plan == nil {
			continue
		}
		lines = append(lines, details(one, one.plan.DeletionReport)...)
		if one.query.Of == contents.OfImages {
			otherTags = append(otherTags, one.plan.OtherTags(slices.Concat(one.plan.References, typedTags)...)...)
		}
	}
	if err := d.askIfRunning(references); err != nil || d.dryRun || len(references) == 0 {
		return err
	}
	isSeveral := len(references) > 1 || references[0].Tag == "" && references[0].Digest == ""
	if d.forever && isSeveral && cli.Watched(d.cmd) {
		return cli.CountDown(d.cmd, lines)
	}
	return cli.Confirm(d.cmd, func() ([]string, error) {
		if len(otherTags) == 0 {
			return nil, nil
		}
		return []string{"this also deletes tags that you have not named:\n  " + strings.Join(lines, "\n  ")}, nil
	})
}

// details returns the lines that follow the named things of a repository.
func details(one *deletion, report contents.DeletionReport) (lines []string) {
	for _, line := range report.Lines(one.plan.References...) {
		lines = append(lines, "  "+line)
	}
	if one.plan.MoreTags {
		lines = append(lines, "  and with all its further tags")
	}
	return lines
}

// describe returns the name of something, and what its deletion takes in words.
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

// carryOut deletes what the plan for one repository has, and prints what the server has done. A dry run prints the plan in the same way.
func (d *deleter) carryOut(one *deletion) (faults []error, canGoOn bool) {
	var report contents.DeletionReport
	var deleted []reference.Reference
	canGoOn = true
	for some := range slices.Chunk(one.referencesOf(one.plan), contents.MaxDeletedAtOnce) {
		done, err := d.send(one, some)
		if err != nil {
			faults = append(faults, d.failure(some, err))
			canGoOn = api.StatusOf(err) < http.StatusInternalServerError
			break
		}
		faults = append(faults, d.refusalsIn(one.repository, done)...)
		for _, ref := range one.referencesOf(done) {
			d.printDeleted(ref)
			deleted = append(deleted, ref)
		}
		report.Add(done.DeletionReport)
	}
	if len(deleted) == 0 {
		return faults, canGoOn
	}
	for _, line := range details(one, report) {
		fmt.Fprintln(d.cmd.OutOrStdout(), line)
	}
	if !d.dryRun && !d.forever && !d.toldUndo {
		fmt.Fprintln(d.cmd.ErrOrStderr(), undoNote(deleted[0]))
		d.toldUndo = true
	}
	return faults, canGoOn
}

// failure names what a request was about that has failed.
func (d *deleter) failure(some []reference.Reference, err error) error {
	name, _ := d.describe(some[0])
	if len(some) == 1 {
		return fmt.Errorf("%s: %w", name, err)
	}
	return fmt.Errorf("%s and %d more: %w; --dry-run shows what is left of them", name, len(some)-1, err)
}

func (d *deleter) printDeleted(ref reference.Reference) {
	did := "deleted"
	if d.dryRun {
		did = "would delete"
	}
	_, what := d.describe(ref)
	if d.forever {
		what += " forever"
	}
	fmt.Fprintln(d.cmd.OutOrStdout(), did, what)
}

func undoNote(ref reference.Reference) string {
	if ref.Tag == "" && ref.Digest == "" {
		return "note: 'atoll repository restore REPOSITORY' brings a repository back, while history keeps it"
	}
	return "note: 'atoll tag restore REPOSITORY:TAG' brings a tag back with its image, while history keeps it"
}

// send has the server delete some references of a plan, and returns what it has done.
func (d *deleter) send(one *deletion, some []reference.Reference) (done *contents.DeletionPlan, err error) {
	agreed := contents.AgreedDeletion{Forever: d.forever, Planned: one.plan.Planned}
	for _, ref := range some {
		agreed.References = append(agreed.References, cmp.Or(ref.Digest, ref.Tag))
	}
	switch {
	case d.dryRun:
	case one.query.Of == contents.OfHistory:
		_, err = cli.Run(d.cmd, contents.DeleteHistory, contents.InRepository{Repository: one.repository})
	case one.query.Of == contents.OfRepository:
		_, err = cli.Run(d.cmd, contents.DeleteRepository, contents.DeleteRepositoryInput{Repository: one.repository, Forever: d.forever})
	default:
		return cli.RunLong(d.cmd, contents.RunDeletion, contents.RunDeletionInput{Repository: one.repository, Body: agreed})
	}
	return &contents.DeletionPlan{DeletionReport: one.plan.DeletionReport, References: agreed.References}, err
}
