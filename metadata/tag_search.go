package metadata

import (
	"bytes"
	"context"
	"strings"

	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/proto"
)

// No index finds a part of a tag, so a search looks at the names of tags, and says where it has stopped.

const (
	// maxTagLooks is how many names of tags a search looks at.
	maxTagLooks = 250_000
	// seekLooks is what it counts for to turn to another repository, and attachedLooks to find out whether a tag is attached to an image.
	seekLooks     = 10
	attachedLooks = 100
)

// tagText tells whether names have a text in them, in any case.
type tagText struct{ wanted, lowered []byte }

func newTagText(text string) *tagText { return &tagText{wanted: []byte(strings.ToLower(text))} }

func (t *tagText) isIn(name []byte) bool {
	t.lowered = appendLower(t.lowered[:0], name)
	return bytes.Contains(t.lowered, t.wanted)
}

// appendLower appends bytes with their ASCII letters in lower case.
func appendLower(to, text []byte) []byte {
	for _, c := range text {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		to = append(to, c)
	}
	return to
}

// carriesOnly reports whether a tag is attached to an image that its repository has.
func (v view) carriesOnly(repository, name string) (bool, error) {
	var tag proto.Tag
	if err := v.MustRecord(bucketTags, keyOf(repository, name), &tag); err != nil {
		return false, err
	}
	image, err := v.signedImage(repository, name, tag.GetDigest())
	return image != "", err
}

// tagFilter picks tags of one repository until it has looked at enough.
type tagFilter struct {
	view
	repository string
	text       *tagText
	// unattached leaves out the tags that only carry what is attached to an image.
	unattached bool
	looks      int
}

func (f *tagFilter) takes(name []byte) (bool, error) {
	if f.looks--; !f.text.isIn(name) {
		return false, nil
	}
	if !f.unattached || attachment.NamedAfter(string(name)) == "" {
		return true, nil
	}
	f.looks -= attachedLooks
	carries, err := f.carriesOnly(f.repository, string(name))
	return !carries, err
}

// tagPlaces returns where tags are in the wanted order, and where to go on if there may be more.
func (v view) tagPlaces(repository string, page TagPage, limit int) (places []string, next string, err error) {
	filter := tagFilter{v, repository, newTagText(page.Contains), page.Unattached, maxTagLooks}
	visit := func(rest, _ []byte) error {
		if len(places) == limit {
			next = places[limit-1]
			return errStop
		}
		taken, err := filter.takes(page.tagAt(rest))
		if taken {
			places = append(places, string(rest))
		}
		if err == nil && filter.looks <= 0 {
			next, err = string(rest), errStop
		}
		return err
	}
	prefix := keyOf(repository, "")
	if page.Newest || page.Highest {
		if err := v.checkTagsSorted(); err != nil {
			return nil, "", err
		}
	}
	switch {
	case page.Newest:
		err = v.ScanBack(bucketTagsByTime, prefix, behindTags(repository, page.After), visit)
	case page.Highest:
		err = v.Scan(bucketTagsByVersion, span{Prefix: prefix, After: []byte(page.After)}, visit)
	default:
		s, name := span{Prefix: keyOf(repository, page.Prefix)}, []byte(page.Prefix)
		if rest, follows := strings.CutPrefix(page.After, page.Prefix); follows && page.After != "" {
			s.After = []byte(rest)
		} else if page.After > page.Prefix {
			return nil, "", nil
		}
		err = v.Scan(bucketTags, s, func(rest, _ []byte) error {
			name = append(name[:len(page.Prefix)], rest...)
			return visit(name, nil)
		})
	}
	return places, next, err
}

// tagAt returns the name of the tag at a place in the page's order.
func (p TagPage) tagAt(place []byte) []byte {
	switch {
	case p.Newest:
		return place[min(len(place), 8):]
	case p.Highest:
		return place[bytes.IndexByte(place, separator)+1:]
	}
	return place
}

// FindInTags returns at most limit tags of some repositories that have a text in their names, without those that only carry what is
// attached to an image. cutShort says that it has looked at looks names, and left others. Error: ErrUnavailable.
func (s *Store) FindInTags(ctx context.Context, repositories []string, text string, looks, limit int) (matches []TagMatch, cutShort bool, err error) {
	err = s.readNamed(ctx, func(v view) (err error) {
		filter := tagFilter{view: v, text: newTagText(text), unattached: true, looks: looks}
		for i := 0; i < len(repositories) && len(matches) < limit && !cutShort && err == nil; i++ {
			filter.repository, filter.looks = repositories[i], filter.looks-seekLooks
			cutShort = filter.looks <= 0
			err = v.Scan(bucketTags, span{Prefix: keyOf(filter.repository, "")}, func(name, _ []byte) error {
				if cutShort = filter.looks <= 0 && len(matches) < limit; cutShort || len(matches) == limit {
					return errStop
				}
				taken, err := filter.takes(name)
				if taken {
					matches = append(matches, TagMatch{filter.repository, string(name)})
				}
				return err
			})
		}
		return err
	})
	return matches, cutShort, err
}
