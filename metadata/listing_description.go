package metadata

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

// A deleted repository's description waits in bucketDeletedDescriptions for as long as history has one of its images, and comes back with
// the first that is restored. A new repository of that name begins without one.

const (
	// maxLineBytes bounds the line that describes a repository.
	maxLineBytes = 256
	// maxReadmeBytes bounds a README that is set by hand, which every node keeps in its state.
	maxReadmeBytes = 64 << 10
)

func init() { declareCommand((*commandTx).describeRepository, commandKind{level: listingsLevel}) }

func (c *commandTx) describeRepository(command *proto.DescribeRepository) error {
	repository, description := command.GetRepository(), &proto.Description{}
	if err := c.requireRepository(repository); err != nil {
		return err
	}
	if _, err := c.Record(bucketDescriptions, keyOf(repository), description); err != nil {
		return err
	}
	text, readme := *cmp.Or(command.Text, &description.Text), *cmp.Or(command.Readme, &description.Readme)
	if text == description.GetText() && readme == description.GetReadme() {
		return nil
	}
	if err := c.putDescription(repository, &proto.Description{Text: text, Readme: readme, Account: c.account, UpdatedUnixMs: c.now}); err != nil {
		return err
	}
	return c.recordChange(&proto.Change{Action: proto.ChangeAction_CHANGE_ACTION_REPOSITORY_DESCRIBED, Repository: repository})
}

// putDescription sets that of a repository that exists.
func (c *commandTx) putDescription(repository string, description *proto.Description) error {
	if err := checkDescriptionSize(description); err != nil {
		return err
	}
	err := errors.Join(c.list(repository), c.editListing(repository, func(listing *proto.Listing) { listing.Description = description.GetText() }))
	if description.GetText() == "" && description.GetReadme() == "" {
		return errors.Join(err, c.Remove(bucketDescriptions, keyOf(repository)))
	}
	return errors.Join(err, c.put(bucketDescriptions, keyOf(repository), description))
}

func checkDescriptionSize(description *proto.Description) error {
	if size := len(description.GetText()); size > maxLineBytes {
		return invalid("the description has %d bytes, and may have %d: put the rest into the README", size, maxLineBytes)
	}
	if size := len(description.GetReadme()); size > maxReadmeBytes {
		return invalid("the README has %d bytes, and may have %d: shorten it, and link to the rest", size, maxReadmeBytes)
	}
	return nil
}

// deleteDescription is called once a repository's manifests are deleted.
func (c *commandTx) deleteDescription(repository string) error {
	if c.level < listingsLevel {
		return nil
	}
	description := &proto.Description{}
	if found, err := c.Record(bucketDescriptions, keyOf(repository), description); err != nil || !found {
		return err
	}
	return errors.Join(c.Remove(bucketDescriptions, keyOf(repository)), c.put(bucketDeletedDescriptions, keyOf(repository), description), c.releaseDescription(repository))
}

// releaseDescription drops a deleted repository's description if history has nothing more of it.
func (c *commandTx) releaseDescription(repository string) error {
	if c.level < listingsLevel {
		return nil
	}
	if waits, err := c.Has(bucketDeletedDescriptions, keyOf(repository)); err != nil || !waits {
		return err
	}
	if kept, err := c.HasPrefix(bucketDeleted, keyOf(repository, "")); err != nil || kept {
		return err
	}
	return c.Remove(bucketDeletedDescriptions, keyOf(repository))
}

// restoreDescription brings back a deleted repository's description, unless somebody has written a new one.
func (c *commandTx) restoreDescription(repository string) error {
	if c.level < listingsLevel {
		return nil
	}
	description := &proto.Description{}
	if waits, err := c.Record(bucketDeletedDescriptions, keyOf(repository), description); err != nil || !waits {
		return err
	}
	return errors.Join(c.Remove(bucketDeletedDescriptions, keyOf(repository)), c.addDescription(repository, description))
}

// addDescription is putDescription for a repository that exists and has none. It passes over others.
func (c *commandTx) addDescription(repository string, description *proto.Description) error {
	if exists, err := c.Has(bucketRepositories, keyOf(repository)); err != nil || !exists {
		return err
	}
	if described, err := c.Has(bucketDescriptions, keyOf(repository)); err != nil || described {
		return err
	}
	return c.putDescription(repository, description)
}

func (c *commandTx) importDescription(imported *proto.ImportedDescription) error {
	repository := imported.GetRepository()
	if !isName(repository) {
		return invalid("repository %q", repository)
	}
	if !imported.GetDeleted() {
		return c.addDescription(repository, imported.GetDescription())
	}
	if err := checkDescriptionSize(imported.GetDescription()); err != nil {
		return err
	}
	return errors.Join(c.put(bucketDeletedDescriptions, keyOf(repository), imported.GetDescription()), c.releaseDescription(repository))
}

// ExportDescriptions sends the descriptions of repositories, in parts that fit into a command.
func (a *Archive) ExportDescriptions(ctx context.Context, send func(*proto.Import) error) error {
	if a.Level() < listingsLevel {
		return nil
	}
	part, size := &proto.Import{}, 0
	for _, b := range []bucket{bucketDescriptions, bucketDeletedDescriptions} {
		err := a.eachRecord(ctx, b, nil, func(_ view, repository string, value []byte) error {
			imported := &proto.ImportedDescription{Repository: repository, Description: &proto.Description{}, Deleted: b == bucketDeletedDescriptions}
			if err := state.Decode(b, []byte(repository), value, imported.GetDescription()); err != nil {
				return err
			}
			part.Descriptions, size = append(part.Descriptions, imported), size+len(repository)+len(value)
			if size < maxReadmeBytes && len(part.GetDescriptions()) < exportPage {
				return nil
			}
			full := part
			part, size = &proto.Import{}, 0
			return send(full)
		})
		if err != nil {
			return err
		}
	}
	if size == 0 {
		return nil
	}
	return send(part)
}

// DescribeRepository sets a repository's description, its README, or both. nil leaves one as it is, and an empty text removes it. Errors:
// ErrRepositoryUnknown, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) DescribeRepository(ctx context.Context, repository string, text, readme *string) error {
	if !isName(repository) {
		return ErrRepositoryUnknown
	}
	command := &proto.DescribeRepository{Repository: repository, Text: text, Readme: readme}
	if !utf8.ValidString(command.GetText()) || !utf8.ValidString(command.GetReadme()) {
		return fmt.Errorf("%w: descriptions and READMEs must be text in UTF-8", ErrInvalid)
	}
	if strings.ContainsFunc(command.GetText(), unicode.IsControl) {
		return fmt.Errorf("%w: a description is one line without control characters: put the rest into the README", ErrInvalid)
	}
	if refused, ok := errors.AsType[*refusal](checkDescriptionSize(&proto.Description{Text: command.GetText(), Readme: command.GetReadme()})); ok {
		return refusalError(refused.result) // The log might not even take it.
	}
	return s.submit(ctx, command)
}

// Description returns what was written by hand about a repository; an empty record for nothing. Errors: ErrRepositoryUnknown, ErrUnavailable.
func (s *Store) Description(ctx context.Context, repository string) (*proto.Description, error) {
	description := &proto.Description{}
	return description, s.readNamed(ctx, func(v view) error {
		if err := v.notFound(repository, nil); err != nil {
			return err
		}
		_, err := v.Record(bucketDescriptions, keyOf(repository), description)
		return err
	})
}
