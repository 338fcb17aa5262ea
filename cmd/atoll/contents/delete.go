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
	"github.com/atollregistry/atoll/gateway/reference"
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
patterns also match deleted tags; 'atoll cluster gc --skip-grace' then frees the space.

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
	refuse := func(ref reference.Reference, err error) {
		if d.dryRun && api.StatusOf(err) != http.StatusNotFound {
			err = fmt.Errorf("this would be refused: %w", err)
		}
		name, _ := d.describe(ref)
		faults = append(faults, fmt.Errorf("%s: %w", name, err))
	}
	if one.plan == nil {
		for _, w := range one.wishes {
			if w.pattern == "" || one.has(w) {
				refuse(w.Reference, one.fault)
			}
		}
		return faults
	}
	for _, refused := range one.plan.Refused {
		refuse(referenceIn(one.repository, refused.Reference), refused.Err())
	}
	return faults
}

// announce asks about what runs. On a terminal, it counts down before several things go for good, of which a repository is a case. Before
// any other deletion, it asks if tags go that the user has not named.
func (d *deleter) announce(all []*deletion, typedTags []string) error {
	var references []reference.Reference
	var lines, otherTags []string
	for _, one := range all {
		for _, ref := range one.references() {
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
	out, did := d.cmd.OutOrStdout(), "deleted"
	if d.dryRun {
		did = "would delete"
	}
	var report contents.DeletionReport
	var deleted []reference.Reference
	canGoOn = true
	for _, ref := range one.references() {
		name, what := d.describe(ref)
		if err := d.send(one, ref, &report); err != nil {
			faults = append(faults, fmt.Errorf("%s: %w", name, err))
			if canGoOn = api.StatusOf(err) < http.StatusInternalServerError; !canGoOn {
				break
			}
			continue
		}
		if d.forever {
			what += " forever"
		}
		fmt.Fprintln(out, did, what)
		deleted = append(deleted, ref)
	}
	if len(deleted) == 0 {
		return faults, canGoOn
	}
	if d.dryRun || one.query.Of != contents.OfImages {
		report = one.plan.DeletionReport
	}
	for _, line := range details(one, report) {
		fmt.Fprintln(out, line)
	}
	if !d.dryRun && !d.forever && !d.toldUndo {
		fmt.Fprintln(d.cmd.ErrOrStderr(), undoNote(deleted[0]))
		d.toldUndo = true
	}
	return faults, canGoOn
}

func undoNote(ref reference.Reference) string {
	if ref.Tag == "" && ref.Digest == "" {
		return "note: 'atoll repository restore REPOSITORY' brings a repository back, while history keeps it"
	}
	return "note: 'atoll tag restore REPOSITORY:TAG' brings a tag back with its image, while history keeps it"
}

// send asks the API for one deletion of a plan, and adds its answer to a report.
func (d *deleter) send(one *deletion, ref reference.Reference, report *contents.DeletionReport) (err error) {
	forGood := contents.ForGood{Forever: d.forever}
	switch {
	case d.dryRun:
		return nil
	case one.query.Of == contents.OfHistory:
		_, err = cli.Run(d.cmd, contents.DeleteHistory, contents.InRepository{Repository: ref.Repository})
		return err
	case one.query.Of == contents.OfRepository:
		_, err = cli.Run(d.cmd, contents.DeleteRepository, contents.DeleteRepositoryInput{Repository: ref.Repository, ForGood: forGood})
		return err
	}
	in := contents.DeleteAndReportInput{Repository: ref.Repository, Reference: cmp.Or(ref.Digest, ref.Tag), Planned: one.plan.Planned, ForGood: forGood}
	done, err := cli.Run(d.cmd, contents.DeleteAndReport, in)
	if err == nil {
		report.Add(*done)
	}
	return err
}
