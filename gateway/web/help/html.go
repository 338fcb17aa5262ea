package help

import (
	"html/template"
	"path"
	"strings"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	"github.com/yuin/goldmark/v2/renderer/html"
	"github.com/yuin/goldmark/v2/text"
)

// manualRenderer aligns cells by attributes, since the web UI's Content-Security-Policy allows no inline style.
var manualRenderer = html.New(html.WithExtensions(
	extension.NewTableHTMLRenderer(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute)),
))

// sourceCode is where links lead that leave the manual, such as those to a DESIGN.md.
const sourceCode = "https://github.com/atollregistry/atoll/blob/main/"

// Address returns where the web UI shows the section, relative to its other pages.
func (s Section) Address() string { return strings.TrimSuffix("help?page="+s.Page+"#"+s.Anchor, "#") }

// HTML renders the section for the web UI, without its heading.
func (s Section) HTML() template.HTML {
	source := []byte(s.Markdown)
	document := manualParser.Parse(source)
	document.RemoveChild(document.FirstChild())
	for _, heading := range nodesOf[*ast.Heading](document) {
		heading.SetAttribute("id", text.NewMultiLineValue(anchorOf(wordsOf(heading, source)), text.IdentityDecoder))
	}
	for _, link := range nodesOf[*ast.Link](document) {
		link.Destination = text.NewSingleLineValue(addressOf(link.Destination.Value(source)), text.IdentityDecoder)
	}
	for _, image := range nodesOf[*ast.Image](document) {
		image.Destination = text.NewSingleLineValue("static/manual/"+image.Destination.Value(source), text.IdentityDecoder)
	}
	var page strings.Builder
	if err := manualRenderer.Render(&page, source, document); err != nil {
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
