package help

import (
	"html/template"
	"path"
	"strings"

	"github.com/yuin/goldmark/ast"
)

// sourceCode is where links lead that leave the manual, such as those to a DESIGN.md.
const sourceCode = "https://github.com/atollregistry/atoll/blob/main/"

// Address returns where the web UI shows the section, relative to its other pages.
func (s Section) Address() string { return strings.TrimSuffix("help?page="+s.Page+"#"+s.Anchor, "#") }

// HTML renders the section for the web UI, without its heading.
func (s Section) HTML() template.HTML {
	source := []byte(s.Markdown)
	document := parse(source)
	document.RemoveChild(document, document.FirstChild())
	for _, heading := range nodesOf[*ast.Heading](document) {
		heading.SetAttributeString("id", anchorOf(wordsOf(heading, source)))
	}
	for _, link := range nodesOf[*ast.Link](document) {
		link.Destination = []byte(addressOf(string(link.Destination)))
	}
	for _, image := range nodesOf[*ast.Image](document) {
		image.Destination = []byte("static/manual/" + string(image.Destination))
	}
	var page strings.Builder
	if err := converter.Renderer().Render(&page, source, document); err != nil {
		panic(err) // Writing to memory does not fail.
	}
	return template.HTML(page.String()) //nolint:gosec // The manual is ours, and goldmark leaves out raw HTML.
}

// addressOf returns where a link of the manual leads in the web UI.
func addressOf(link string) string {
	if strings.HasPrefix(link, "#") || strings.Contains(link, "://") {
		return link
	}
	if section, found := Find(link); found {
		return section.Address()
	}
	return sourceCode + path.Join("docs", link)
}
