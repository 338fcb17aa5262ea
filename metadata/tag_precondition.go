package metadata

import (
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// PreconditionError is an ErrPrecondition with the actual state.
type PreconditionError struct {
	// Tag that does not meet the precondition; empty if the precondition is about a manifest.
	Tag string
	// Digest of the tag or manifest; empty if it does not exist.
	Digest string
}

func (e *PreconditionError) Error() string {
	switch {
	case e.Tag == "" && e.Digest == "":
		return fmt.Sprintf("%v: there is no such manifest", ErrPrecondition)
	case e.Tag == "":
		return fmt.Sprintf("%v: the manifest %s exists", ErrPrecondition, e.Digest)
	case e.Digest == "":
		return fmt.Sprintf("%v: there is no tag %q", ErrPrecondition, e.Tag)
	default:
		return fmt.Sprintf("%v: tag %q points at %s", ErrPrecondition, e.Tag, e.Digest)
	}
}

// Is makes the error match ErrPrecondition.
func (e *PreconditionError) Is(target error) bool { return target == ErrPrecondition }

// checkTagPreconditions refuses the command unless every tag meets the precondition. A caller who was successful and
// tries again under a new request id is refused, too: this way at most one of several callers that require "missing"
// learns that it was first.
func (c *commandTx) checkTagPreconditions(wanted *proto.Precondition, repository string, tags []string) error {
	if wanted == nil {
		return nil
	}
	for _, tag := range tags {
		var current proto.Tag
		if _, err := c.Record(bucketTags, keyOf(repository, tag), &current); err != nil {
			return err
		}
		if !meetsPrecondition(wanted, current.GetDigest()) {
			return refusePrecondition(tag, current.GetDigest())
		}
	}
	return nil
}

// checkManifestPrecondition is checkTagPreconditions for a manifest.
func (c *commandTx) checkManifestPrecondition(wanted *proto.Precondition, repository, digest string) error {
	if wanted == nil {
		return nil
	}
	found, err := c.Has(bucketManifests, keyOf(repository, digest))
	if err != nil {
		return err
	}
	current := ""
	if found {
		current = digest
	}
	if !meetsPrecondition(wanted, current) {
		return refusePrecondition("", current)
	}
	return nil
}

// meetsPrecondition reports whether something with this digest meets the precondition; an empty digest means that it
// does not exist.
func meetsPrecondition(wanted *proto.Precondition, digest string) bool {
	exists := digest != ""
	switch {
	case wanted.GetExists() && !exists, wanted.GetMissing() && exists:
		return false
	case len(wanted.GetDigests()) > 0 && !slices.Contains(wanted.GetDigests(), digest):
		return false
	}
	return !slices.Contains(wanted.GetNotDigests(), digest)
}

func refusePrecondition(tag, digest string) error {
	return &refusal{&proto.Result{Refusal: proto.Refusal_REFUSAL_PRECONDITION, Tag: tag, Digest: digest}}
}
