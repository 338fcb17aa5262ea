// Package help finds, searches and renders the sections of the manual. The manual is part of the program, so nothing here needs a
// cluster or a network.
//
// A topic names a page or a section as links and messages do: backup.md#verify. It may begin with docs/, and may lack .md.
package help

import (
	"cmp"
	"io/fs"
	"regexp"
	"strings"
	"sync"

	"github.com/atollregistry/atoll/docs"
)

// indexPage lists all other pages.
const indexPage = "readme"

// Section is a heading of the manual with its text. The section of a page's title is the whole page.
type Section struct {
	// Page is the name of the file, in lower case and without .md. Anchor is empty for a whole page.
	Page, Anchor string
	// Title is that of the page, followed by the heading if this is a part of it.
	Title string
	// Markdown has the heading, its text and its subsections.
	Markdown string

	// ownText ends at the next heading.
	ownText string
}

// Topic returns what Find knows the section by.
func (s Section) Topic() string { return strings.TrimSuffix(s.Page+".md#"+s.Anchor, "#") }

// pointer matches a text that only says where a section has moved. Messages of earlier releases link to such sections.
var pointer = regexp.MustCompile(`^\s*See \[[^\]]+\]\(([^)]+)\)\.\s*$`)

// Find returns the section of a topic, or the one that it has moved to. The empty topic is the index.
func Find(topic string) (Section, bool) {
	section, found := findWritten(topic)
	if moved := pointer.FindStringSubmatch(section.ownText); moved != nil {
		return findWritten(moved[1])
	}
	return section, found
}

func findWritten(topic string) (Section, bool) {
	file, anchor, _ := strings.Cut(strings.TrimPrefix(topic, "docs/"), "#")
	page := cmp.Or(pageOf(file), indexPage)
	for _, section := range allSections() {
		if section.Page == page && strings.EqualFold(section.Anchor, anchor) {
			return section, true
		}
	}
	return Section{}, false
}

func pageOf(file string) string { return strings.TrimSuffix(strings.ToLower(file), ".md") }

var allSections = sync.OnceValue(func() (sections []Section) {
	files, err := fs.Glob(docs.Files, "*.md")
	if err != nil {
		panic(err) // The pattern is ours.
	}
	for _, file := range files {
		content, err := docs.Files.ReadFile(file)
		if err != nil {
			panic(err) // The file is part of the program.
		}
		sections = append(sections, splitPage(pageOf(file), content)...)
	}
	return sections
})
