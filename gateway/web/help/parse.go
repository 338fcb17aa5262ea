package help

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	tables "github.com/yuin/goldmark/v2/extension/ast"
	"github.com/yuin/goldmark/v2/parser"
	"github.com/yuin/goldmark/v2/text"
)

var manualParser = parser.New(parser.WithExtensions(extension.NewTableParser()))

// nodesOf returns the nodes of one type, in the order of the text.
func nodesOf[N ast.Node](parent ast.Node) (nodes []N) {
	for child := parent.FirstChild(); child != nil; child = child.NextSibling() {
		if node, ok := child.(N); ok {
			nodes = append(nodes, node)
		}
		nodes = append(nodes, nodesOf[N](child)...)
	}
	return nodes
}

// splitPage returns a section for each heading of a page. The first heading is the page's title.
func splitPage(page string, source []byte) (sections []Section) {
	headings := nodesOf[*ast.Heading](manualParser.Parse(source))
	// startOfFirst returns where the first of some headings begins that has at most a level, or else the end of the page.
	startOfFirst := func(among []*ast.Heading, level int) int {
		first := slices.IndexFunc(among, func(h *ast.Heading) bool { return h.Level <= level })
		if first < 0 {
			return len(source)
		}
		return bytes.LastIndexByte(source[:among[first].Source()[0].Start], '\n') + 1
	}
	const anyLevel = 6
	for i, heading := range headings {
		section := Section{Page: page, Title: wordsOf(heading, source)}
		section.Markdown = string(source[startOfFirst(headings[i:], anyLevel):startOfFirst(headings[i+1:], heading.Level)])
		section.ownText = string(source[heading.Source()[0].Stop:startOfFirst(headings[i+1:], anyLevel)])
		if i > 0 {
			section.Anchor = anchorOf(section.Title)
			section.Title = sections[0].Title + ": " + section.Title
		}
		sections = append(sections, section)
	}
	return sections
}

func wordsOf(heading *ast.Heading, source []byte) string {
	return plainText(text.NewLinesFromSegments(heading.Source()).Str(source))
}

// markup matches a link, whose words it captures, and the marks of code and bold text.
var markup = regexp.MustCompile("!?\\[([^\\]]*)\\]\\([^)]*\\)|`|\\*\\*\\b|\\b\\*\\*|<!--.*-->")

func plainText(markdown string) string { return markup.ReplaceAllString(markdown, "$1") }

// plainLines returns the text of each paragraph, item, row of a table and line of code, without any markup.
func plainLines(source []byte) (lines []string) {
	for _, node := range nodesOf[ast.Node](manualParser.Parse(source)) {
		switch node := node.(type) {
		case *ast.Paragraph:
			lines = append(lines, textOf(node, source))
		case *tables.TableRow:
			var cells []string
			for _, cell := range nodesOf[*tables.TableCell](node) {
				cells = append(cells, textOf(cell, source))
			}
			lines = append(lines, strings.Join(slices.DeleteFunc(cells, func(cell string) bool { return cell == "" }), " · "))
		case *ast.CodeBlock:
			lines = slices.AppendSeq(lines, strings.Lines(node.Value.Str(source)))
		}
	}
	return lines
}

func textOf(node ast.Node, source []byte) string {
	var all strings.Builder
	for _, piece := range nodesOf[ast.Node](node) {
		switch piece := piece.(type) {
		case *ast.CodeSpan:
			all.WriteString(piece.Value.Value(source))
		case *ast.Text:
			all.WriteString(piece.Value.Value(source))
			if piece.SoftLineBreak() {
				all.WriteByte(' ')
			}
		}
	}
	return all.String()
}

var punctuation = regexp.MustCompile(`[^\pL\pN _-]`)

// anchorOf names a heading as GitHub does, so that the same links work there and here. No page has a heading twice.
func anchorOf(heading string) string {
	words := punctuation.ReplaceAllString(strings.ToLower(heading), "")
	return strings.ReplaceAll(words, " ", "-")
}
