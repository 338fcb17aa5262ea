package web

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
)

// Orders of tags.
const (
	byTime    = "newest"
	byName    = "name"
	byVersion = "version"
)

const (
	// tagsShown is how many tags a page has, and tagsBeforeReadme how many stand above a README.
	tagsShown        = 50
	tagsBeforeReadme = 12
)

// tagTable is a page of a repository's tags, without those that only carry what is attached to an image.
type tagTable struct {
	api.List[contents.Tag]
	Repository, Order string
	// Contains is a part of the names.
	Contains string
	Rows     []tagRow
	// CutShort says that the search has stopped before it had a page or came to the end.
	CutShort bool
	// Note says why the tags are in another order than was asked for.
	Note  string
	after string
}

// tagRow is an image with those of its tags that are on the page. Tag is the first of them.
type tagRow struct {
	contents.Tag
	Names []string
	// Deletable are the names that are not immutable.
	Deletable []string
	Commands  []command
}

// Locked says that the image can't be deleted.
func (r tagRow) Locked() bool { return len(r.Deletable) < len(r.Names) }

// IsImmutable says whether one of the row's tags can't be moved or deleted.
func (r tagRow) IsImmutable(name string) bool { return !slices.Contains(r.Deletable, name) }

// Statements are the kinds of what is attached to the image, besides signatures.
func (r tagRow) Statements() []string {
	return slices.DeleteFunc(slices.Clone(r.Attached), func(kind string) bool { return kind == "signature" })
}

func tagTableOf(asked url.Values) tagTable {
	t := tagTable{
		Repository: asked.Get("name"), Order: asked.Get("order"), after: asked.Get("after"),
		Contains: strings.TrimSpace(asked.Get("contains")),
	}
	if t.Order != byName && t.Order != byVersion {
		t.Order = byTime
	}
	return t
}

// IsFirst says that the reader has neither searched nor sorted nor turned the page.
func (t tagTable) IsFirst() bool { return t.Order == byTime && t.Contains == "" && t.after == "" }

// NextPage is the address of the page that follows.
func (t tagTable) NextPage() string {
	return query("repository", "name", t.Repository, "order", t.Order, "contains", t.Contains, "after", t.Next)
}

func (p *Pages) readTags(r *http.Request, t *tagTable, few bool) error {
	limit := tagsShown
	if few {
		limit = tagsBeforeReadme
	}
	read := func(order, after string) error {
		in := contents.ListTagsInput{
			Repository: t.Repository, Order: order, Contains: t.Contains, Unattached: true, Vulnerabilities: true,
			Limit: limit, After: after,
		}
		return p.call(r, contents.ListTags, in, &t.List)
	}
	err := read(t.Order, t.after)
	if isNotYet(err) {
		t.Order, t.Note = byName, err.Error()
		err = read(byName, "")
	}
	t.CutShort = t.Next != "" && len(t.Items) < limit && (t.Contains != "" || len(t.Items) == 0)
	t.Rows = tagRows(t.Items)
	for i, row := range t.Rows {
		t.Rows[i].Commands = endpointOf(r).pullCommands(t.Repository, row.Tag)
	}
	return err
}

// tagRows puts the tags of each image into one row, which stands where the first of them would.
func tagRows(tags []contents.Tag) (rows []tagRow) {
	for _, tag := range tags {
		i := slices.IndexFunc(rows, func(row tagRow) bool { return row.Digest == tag.Digest })
		if i < 0 {
			i, rows = len(rows), append(rows, tagRow{Tag: tag})
		}
		if rows[i].Names = append(rows[i].Names, tag.Name); !tag.Immutable {
			rows[i].Deletable = append(rows[i].Deletable, tag.Name)
		}
	}
	return rows
}
