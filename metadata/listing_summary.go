package metadata

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"unicode"

	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/proto"
)

// A repository's kind, and its description unless somebody has written one, are those of its main image. Apply parses no content, so it
// only puts a repository into a queue when its tags change. The leader reads the images and proposes summaries, and until then readers
// do so for themselves.

const (
	// queuePrefix begins the keys of the queue in bucketListingOrders. Each has the log index of the last change of a tag.
	queuePrefix = "q"
	// summariesAtOnce is how many summaries one command has, and summaryBytes how many bytes of manifests and configs a command or a
	// list reads for them.
	summariesAtOnce = 200
	summaryBytes    = 4 << 20
	// mainTagLooks is how many of the newest tags are looked at for one that is not attached to another image.
	mainTagLooks = 32
	// maxKindBytes bounds the name of a kind.
	maxKindBytes = 32
)

func init() {
	declareCommand((*commandTx).putSummaries, commandKind{level: listingsLevel, atStandby: true})
}

func queueKey(repository string) []byte { return []byte(queuePrefix + repository) }

func (c *commandTx) queueSummary(repository string) error {
	if c.level < listingsLevel {
		return nil
	}
	return c.PutValue(bucketListingOrders, queueKey(repository), binary.BigEndian.AppendUint64(nil, c.At.LogIndex))
}

func (c *commandTx) putSummaries(command *proto.PutSummaries) error {
	if len(command.GetSummaries()) > summariesAtOnce {
		return invalid("%d summaries are more than %d", len(command.GetSummaries()), summariesAtOnce)
	}
	for _, summary := range command.GetSummaries() {
		repository := summary.GetRepository()
		if !isName(repository) || len(summary.GetKind()) > maxKindBytes || len(summary.GetDescription()) > maxLineBytes {
			return invalid("summary of repository %q", repository)
		}
		changed, err := c.Number(bucketListingOrders, string(queueKey(repository)))
		if err != nil {
			return err
		}
		if changed == 0 || changed != summary.GetLogIndex() { // It is outdated.
			continue
		}
		err = c.editListing(repository, func(listing *proto.Listing) {
			listing.Kind, listing.ImageDescription, listing.PushedUnixMs = summary.GetKind(), summary.GetDescription(), summary.GetPushedUnixMs()
		})
		if err := errors.Join(err, c.Remove(bucketListingOrders, queueKey(repository))); err != nil {
			return err
		}
	}
	return nil
}

// Summarize works through the queue once, by this node's state. Errors: ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) Summarize(ctx context.Context) error {
	for after := ""; ; {
		queued, err := s.queued(after, summariesAtOnce)
		if err != nil || len(queued) == 0 {
			return err
		}
		command, left := &proto.PutSummaries{}, summaryBytes
		for _, repository := range queued {
			if left <= 0 {
				break
			}
			summary, err := s.summary(repository, &left)
			if err != nil {
				return err
			}
			if after = repository; summary != nil {
				command.Summaries = append(command.Summaries, summary)
			}
		}
		if len(command.GetSummaries()) == 0 {
			continue
		}
		if err := s.submit(ctx, command); err != nil {
			return err
		}
	}
}

// queued returns at most limit repositories of the queue, after the given one.
func (s *Store) queued(after string, limit int) (repositories []string, err error) {
	err = s.machine.view(func(v view) error {
		repositories, _, err = v.Suffixes(bucketListingOrders, span{Prefix: []byte(queuePrefix), After: []byte(after)}, limit)
		return err
	})
	return repositories, err
}

// summary reads a repository's main image from this node's state, and takes its bytes off left. It returns nil while tags from before
// an upgrade are unsorted.
func (s *Store) summary(repository string, left *int) (*proto.Summary, error) {
	summary := &proto.Summary{Repository: repository}
	var main MainImage
	err := s.machine.view(func(v view) (err error) {
		if summary.LogIndex, err = v.Number(bucketListingOrders, string(queueKey(repository))); err != nil {
			return err
		}
		main, summary.PushedUnixMs, err = v.mainImage(repository)
		return err
	})
	if errors.Is(err, ErrLevel) || errors.Is(err, ErrTagsUnsorted) {
		return nil, nil
	}
	if err == nil && main.Tag != "" { // Content is parsed outside the view, in which a panic would end the node.
		summary.Kind, summary.Description = string(main.Kind()), oneLine(main.Description())
		*left -= len(main.manifest.GetContent()) + len(main.first.GetContent()) + len(main.config)
	}
	return summary, err
}

// MainImage is the image that stands for a repository: that of the tag latest, or else of the newest tag that is not attached to another.
type MainImage struct {
	// Tag is empty if the repository has none.
	Tag string
	// first is the first part of an index, and config is that one's then.
	manifest, first *proto.Manifest
	config          []byte
}

// MainImage returns that of a repository. Errors: ErrUnavailable; ErrLevel or ErrTagsUnsorted in a cluster that was upgraded.
func (s *Store) MainImage(ctx context.Context, repository string) (main MainImage, err error) {
	err = s.readNamed(ctx, func(v view) error {
		main, _, err = v.mainImage(repository)
		return err
	})
	return main, err
}

// mainImage also returns when the repository's newest tag was pushed.
func (v view) mainImage(repository string) (main MainImage, pushedUnixMs int64, err error) {
	places, err := v.newestTags(repository, mainTagLooks)
	if err != nil || len(places) == 0 {
		return main, 0, err
	}
	names, digest := []string{"latest"}, ""
	for _, place := range places {
		pushed, name, err := splitTimeKey([]byte(place))
		if err != nil {
			return main, 0, err
		}
		names, pushedUnixMs = append(names, name), max(pushedUnixMs, pushed)
	}
	for _, name := range names {
		var tag proto.Tag
		found, err := v.Record(bucketTags, keyOf(repository, name), &tag)
		if err != nil {
			return main, 0, err
		}
		if !found {
			continue
		}
		aside, err := v.standsAside(repository, name, tag.GetDigest())
		if err != nil {
			return main, 0, err
		}
		if !aside || main.Tag == "" { // A repository may have nothing but signatures or caches.
			main.Tag, digest = name, tag.GetDigest()
		}
		if !aside {
			break
		}
	}
	err = v.readMainImage(repository, digest, &main)
	return main, pushedUnixMs, err
}

// standsAside reports whether a tag is attached to an image, or names a build cache or the like. It parses the manifest, so it is not
// for commands.
func (v view) standsAside(repository, tag, digest string) (bool, error) {
	if subject, err := v.tagSubject(repository, tag, digest); err != nil || subject != "" {
		return true, err
	}
	manifest, err := v.manifest(repository, digest)
	return artifact.KindOf(manifest).CountedAs(tag, digest).IsAuxiliary(), err
}

func (v view) readMainImage(repository, digest string, into *MainImage) (err error) {
	if into.manifest, err = v.manifest(repository, digest); err != nil {
		return errors.Join(ErrCorrupt, err)
	}
	if parts := into.manifest.GetManifests(); len(parts) > 0 {
		if into.first, err = v.manifest(repository, parts[0].GetDigest()); IsAbsent(err) {
			return nil
		} else if err != nil {
			return err
		}
	}
	reader := imageReader{view: v, repository: repository}
	into.config, err = reader.config(cmp.Or(into.first, into.manifest))
	return err
}

// Kind returns what the image is.
func (m MainImage) Kind() artifact.Kind { return artifact.KindOf(m.manifest) }

// SaysMoreThanALine reports whether its description is more than lists show of it.
func (m MainImage) SaysMoreThanALine() bool {
	text := m.Description()
	return oneLine(text) != strings.Join(strings.Fields(text), " ")
}

// descriptionKey is the annotation or label that describes an image. Older images have one of olderDescriptionLabels.
const descriptionKey = "org.opencontainers.image.description"

var olderDescriptionLabels = []string{"org.label-schema.description", "description"}

// Description returns what the image says about itself: in an annotation, a label, or a chart's config. It may have any length.
func (m MainImage) Description() string {
	if text := cmp.Or(annotatedDescription(m.manifest), annotatedDescription(m.first)); text != "" {
		return text
	}
	var config struct {
		Description string
		Config      struct{ Labels map[string]string }
	}
	_ = json.Unmarshal(m.config, &config) // A config may be anything. What can be read of it counts.
	text := config.Config.Labels[descriptionKey]
	for _, label := range olderDescriptionLabels {
		text = cmp.Or(text, config.Config.Labels[label])
	}
	return cmp.Or(text, config.Description)
}

// annotatedDescription reads a manifest's content, since only the records of referrers have annotations.
func annotatedDescription(manifest *proto.Manifest) string {
	var content struct{ Annotations map[string]string }
	_ = json.Unmarshal(manifest.GetContent(), &content) // A manifest that is stored as a blob has none here.
	return content.Annotations[descriptionKey]
}

// oneLine returns the first paragraph of a text as one line, shortened to maxLineBytes.
func oneLine(text string) string {
	var words []string
	for line := range strings.Lines(strings.TrimSpace(text[:min(len(text), 4*maxLineBytes)])) {
		more := strings.FieldsFunc(line, func(c rune) bool { return unicode.IsSpace(c) || unicode.IsControl(c) })
		if len(more) == 0 {
			break
		}
		words = slices.Concat(words, more)
	}
	const ellipsis = "…"
	line := strings.ToValidUTF8(strings.Join(words, " "), "")
	if len(line) > maxLineBytes {
		line = strings.ToValidUTF8(line[:maxLineBytes-len(ellipsis)], "") + ellipsis
	}
	return line
}
