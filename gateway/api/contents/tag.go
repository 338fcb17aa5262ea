package contents

import (
	"context"
	"encoding/base64"
	"errors"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/proto"
)

// Orders of tags besides that of their names.
const (
	newestFirst  = "newest"
	highestFirst = "version"
)

// Tag is a tag with what it points at.
type Tag struct {
	Name         string `json:"name"`
	Digest       string `json:"digest"`
	MediaType    string `json:"media_type" doc:"The manifest's."`
	ArtifactType string `json:"artifact_type,omitempty" doc:"The type of the artifact, if it is not a runnable image."`
	Kind         string `json:"kind" enum:"image,chart,model,sbom,files,signature,attestation,build-cache,lazy-index" doc:"What it is, according to its manifest."`
	Titled       bool   `json:"titled,omitempty" doc:"It is no image, and each of its layers has a title under which oras pull saves it."`
	// Bytes counts each blob once, of all platforms.
	Bytes     uint64   `json:"bytes" doc:"The size of all its platforms, with each blob counted once."`
	Platforms []string `json:"platforms" doc:"Such as linux/arm64/v8. Empty if it is not known, or if this is not a runnable image."`
	// Signed is nil if so much refers to the image that not all of it was looked at.
	Signed       *bool         `json:"signed,omitempty" doc:"Whether something refers to the image that seems to be a signature, whoever has made it: see verification. It is left out if very much refers to the image."`
	Verification *Verification `json:"verification,omitempty" doc:"Who has signed the image, as far as the cluster has verified it."`
	// Pushed is when the tag was pushed or restored last, By who pushed it.
	Pushed *time.Time `json:"pushed,omitempty" doc:"When it was pushed or restored last."`
	By     string     `json:"by,omitempty" doc:"Who pushed it, as in user:ann."`
	Origin
	// AttachedTo is nil for a tag that is not named after a digest.
	AttachedTo *string  `json:"attached_to,omitempty" doc:"Only for a tag like sha256-HEX.sig: the digest that it is attached to, or empty if it names an image of its own."`
	Attached   []string `json:"attached,omitempty" doc:"The kinds of what is attached to its image, such as signature, sbom and attestation."`
	// Immutable says that it can't be moved or deleted.
	Immutable bool `json:"immutable" doc:"The policy, or its project's rules, don't let it be moved or deleted."`
	// Use is that of its image, under any name: most clients resolve the tag, and pull the digest.
	Use

	Broken          bool                      `json:"broken,omitempty" doc:"A layer is lost or a platform was deleted, so pulls fail. Pushing the image again heals it."`
	Withdrawn       bool                      `json:"withdrawn,omitempty" doc:"Its upstream, or the source of its mirror, has withdrawn it."`
	Refusal         *Refusal                  `json:"refusal,omitempty" doc:"Why pulls of it are refused. Absent if it is served."`
	Vulnerabilities *vulnerabilities.Overview `json:"vulnerabilities,omitempty" doc:"Only on request, for images, and if there are advisories."`
}

// Origin says how a tag came here, unless by a push.
type Origin struct {
	Restored     bool       `json:"restored,omitempty" doc:"It came back from history."`
	RestoredBy   string     `json:"restored_by,omitempty" doc:"Who restored it."`
	SourcePushed *time.Time `json:"source_pushed,omitempty" doc:"When it was pushed to the registry that an import or a mirror has copied it from, if that is known."`
}

func originOf(tag *proto.Tag) Origin {
	return Origin{tag.GetRestoration() != nil, tag.GetRestoration().GetAccount(), api.OptionalTime(tag.GetOrigin().GetPushedUnixMs())}
}

// ListTagsInput is the input of ListTags.
type ListTagsInput struct {
	Repository string `query:"repository" required:"true" maxLength:"255" doc:"The repository's name." example:"team/app"`
	api.Page
	Order  string `query:"order" enum:"name,newest,version" default:"name" doc:"By name, those that were pushed last first, or the highest versions first."`
	Prefix string `query:"prefix" maxLength:"128" doc:"What the names begin with. Only in the order of names."`

	Contains   string `query:"contains" maxLength:"128" doc:"A part of the names, in any case. After 250,000 names a page ends, even if it is empty, and has a next one."`
	Unattached bool   `query:"unattached" doc:"Leave out the tags like sha256-HEX.sig that only carry what is attached to an image of the repository."`

	Vulnerabilities bool `query:"vulnerabilities" doc:"Count the findings of each image. Those that are not compared within a second are waiting."`
}

func (c *Contents) listTags(ctx context.Context, in *ListTagsInput) (list api.List[Tag], err error) {
	list.Items = []Tag{}
	page := metadata.TagPage{After: in.After, Prefix: in.Prefix, Limit: in.Limit, Newest: in.Order == newestFirst, Highest: in.Order == highestFirst}
	page.Contains, page.Unattached = in.Contains, in.Unattached
	byName := !page.Newest && !page.Highest
	if !byName {
		place, err := base64.RawURLEncoding.DecodeString(in.After)
		if err != nil || in.Prefix != "" {
			return list, api.Invalid("with order=%s, after must be next of the previous page, and prefix is not allowed", in.Order)
		}
		page.After = string(place)
	}
	end, err := c.takeTurn(ctx)
	if err != nil {
		return list, err
	}
	defer end()
	tags, next, err := c.store.TagPage(ctx, in.Repository, page)
	if err != nil {
		return list, err
	}
	if list.Items, err = c.describeTags(ctx, in.Repository, tags); err != nil {
		return list, err
	}
	if in.Vulnerabilities && c.findings != nil {
		c.addFindings(ctx, in.Repository, tags, list.Items)
	}
	if list.Next = next; !byName {
		list.Next = base64.RawURLEncoding.EncodeToString([]byte(next))
	}
	return list, nil
}

func (c *Contents) describeTags(ctx context.Context, repository string, tags []metadata.TagRecords) ([]Tag, error) {
	signed, err := c.signed(ctx, repository, digestsOfTags(tags))
	if err != nil {
		return nil, err
	}
	verified, err := c.verifyTags(ctx, repository, tags, signed)
	if err != nil {
		return nil, err
	}
	pulls, err := c.pullsOfTags(ctx, repository, tags)
	if err != nil {
		return nil, err
	}
	attached, err := c.attachedKinds(ctx, repository, tags)
	if err != nil {
		return nil, err
	}
	manifests := make([]*proto.Manifest, len(tags))
	for i, tag := range tags {
		manifests[i] = tag.Image.Manifest
	}
	refusals := c.refusals(ctx, repository, manifests...)
	items := make([]Tag, 0, len(tags))
	rules, platforms := c.store.LocalPolicy(), c.platformsOfTags(ctx, repository, tags)
	for _, tag := range tags {
		manifest := tag.Image.Manifest
		item := Tag{
			Name: tag.Name, Digest: manifest.GetDigest(), MediaType: manifest.GetMediaType(), ArtifactType: artifactType(manifest),
			Bytes: bytesOf(tag.Image), Platforms: platforms[tag.Image], Use: useOf(pulls[manifest.GetDigest()]),
			Pushed: api.OptionalTime(tag.Tag.GetUpdatedUnixMs()), By: tag.Tag.GetAccount(), Immutable: rules.Immutable(repository, tag.Name),
			Origin: originOf(tag.Tag), Verification: verified[manifest.GetDigest()], Refusal: refusals[manifest.GetDigest()],
			Broken: c.isBroken(repository, manifest), Withdrawn: c.isWithdrawn(repository, manifest.GetDigest()),
		}
		item.Kind, item.Titled = kindAndTitled(artifact.FromRecord(manifest))
		item.Attached = attached[item.Digest]
		if attachment.NamedAfter(tag.Name) != "" {
			item.AttachedTo = &tag.Subject
		}
		if is, known := signed[item.Digest]; known {
			item.Signed = &is
		}
		items = append(items, item)
	}
	return items, nil
}

// pullsOfTags returns the pulls of the tags' images by digest; none while the cluster does not count them.
func (c *Contents) pullsOfTags(ctx context.Context, repository string, tags []metadata.TagRecords) (map[string]metadata.Pulled, error) {
	pulls, err := c.store.Pulls(ctx, repository, digestsOfTags(tags)...)
	if errors.Is(err, metadata.ErrCounting) {
		return nil, nil
	}
	return pulls, err
}
