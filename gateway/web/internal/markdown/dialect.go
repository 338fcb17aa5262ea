package markdown

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/renderer"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"
)

const (
	// maxNesting bounds the lists and quotes that one line opens.
	maxNesting = 16
	// maxCells bounds the cells of all tables. Short rows are filled up, so a small text could ask for a billion.
	maxCells = 20_000
	// maxAddressBytes is the length of the longest address that becomes a link.
	maxAddressBytes = 2048
	// headingsAbove is how many levels of headings the page has above a README.
	headingsAbove = 2
)

// converter knows CommonMark with GitHub's tables, strikethrough and bare addresses. It has no parsers for HTML, which thus stays text.
var converter = goldmark.New(
	goldmark.WithParser(parser.NewParser(
		parser.WithBlockParsers(
			util.Prioritized(parser.NewSetextHeadingParser(), 100), util.Prioritized(parser.NewThematicBreakParser(), 200),
			util.Prioritized(parser.NewListParser(), 300), util.Prioritized(parser.NewListItemParser(), 400),
			util.Prioritized(parser.NewCodeBlockParser(), 500), util.Prioritized(parser.NewATXHeadingParser(), 600),
			util.Prioritized(parser.NewFencedCodeBlockParser(), 700), util.Prioritized(parser.NewBlockquoteParser(), 800),
			util.Prioritized(parser.NewParagraphParser(), 1000),
		),
		parser.WithInlineParsers(
			util.Prioritized(parser.NewCodeSpanParser(), 100), util.Prioritized(parser.NewLinkParser(), 200),
			util.Prioritized(parser.NewAutoLinkParser(), 300), util.Prioritized(parser.NewEmphasisParser(), 500),
		),
		parser.WithParagraphTransformers(append(parser.DefaultParagraphTransformers(), util.Prioritized(smallTables{}, 200))...),
		parser.WithASTTransformers(util.Prioritized(extension.NewTableASTTransformer(), 0), util.Prioritized(restrict{}, 100)),
	)),
	goldmark.WithExtensions(extension.Strikethrough, extension.Linkify),
	goldmark.WithRendererOptions(renderer.WithNodeRenderers( // The Content-Security-Policy allows no style attribute.
		util.Prioritized(extension.NewTableHTMLRenderer(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute)), 500),
	)),
)

// frontMatter matches the YAML with which the README of a model begins. Its first line that is no comment has a key.
var frontMatter = regexp.MustCompile(`\A---\r?\n((?:#.*\n|\r?\n)*[\w-]+:(?:.*\n)+?)---(?:\r?\n|\z)`)

// asCommonMark drops a byte order mark, and turns front matter into a block of code.
func asCommonMark(source string) string {
	source = strings.TrimPrefix(source, "\ufeff")
	found := frontMatter.FindStringSubmatch(source)
	if found == nil {
		return source
	}
	const indent = "\n    "
	return indent + strings.ReplaceAll(found[1], "\n", indent) + "\n" + source[len(found[0]):]
}

// isShallow reports whether no line opens more than maxNesting lists and quotes.
func isShallow(source string) bool {
	for line := range strings.Lines(source) {
		marks := line[:len(line)-len(strings.TrimLeft(line, ">-+*.)0123456789 \t"))]
		depth := strings.Count(marks, ">")
		for word := range strings.FieldsSeq(marks) {
			if strings.ContainsAny(word[len(word)-1:], "-+*.)") {
				depth++
			}
		}
		if isRule := strings.Trim(line, "-* \t\r\n") == "" && !(strings.Contains(line, "-") && strings.Contains(line, "*")); depth > maxNesting && !isRule {
			return false
		}
	}
	return true
}

// smallTables makes tables of paragraphs until the README has maxCells.
type smallTables struct{}

var cellsKey = parser.NewContextKey()

func (smallTables) Transform(paragraph *ast.Paragraph, reader text.Reader, context parser.Context) {
	lines, columns := paragraph.Lines(), 0
	for _, line := range lines.Sliced(0, lines.Len()) {
		columns = max(columns, bytes.Count(line.Value(reader.Source()), []byte("|")))
	}
	cells, _ := context.Get(cellsKey).(int)
	if cells += columns * lines.Len(); columns > 0 && cells <= maxCells {
		context.Set(cellsKey, cells)
		extension.NewTableParagraphTransformer().Transform(paragraph, reader, context)
	}
}

// restrict turns images into links, takes away links that lead to anything but the web, mail or a heading, and lowers headings.
type restrict struct{}

func (restrict) Transform(document *ast.Document, reader text.Reader, _ parser.Context) {
	var nodes []ast.Node
	_ = ast.Walk(document, func(node ast.Node, entering bool) (ast.WalkStatus, error) { // It returns no error.
		if entering {
			nodes = append(nodes, node)
		}
		return ast.WalkContinue, nil
	})
	headings := anchors{}
	for _, node := range nodes {
		switch node := node.(type) {
		case *ast.Heading:
			node.Level = min(node.Level+headingsAbove, 6)
			node.SetAttributeString("id", []byte(headings.idOf(node, reader.Source())))
		case *ast.FencedCodeBlock: // Its language would become a class, and could be any of the page's.
			plain := ast.NewCodeBlock()
			plain.SetLines(node.Lines())
			node.Parent().ReplaceChild(node.Parent(), node, plain)
		case *ast.Image:
			if !node.HasChildren() {
				node.AppendChild(node, ast.NewString([]byte("image")))
			}
			relink(node, node.Destination)
		case *ast.Link:
			relink(node, node.Destination)
		case *ast.AutoLink:
			if node.AutoLinkType == ast.AutoLinkURL && !leadsOutside(node.URL(reader.Source())) {
				node.Parent().ReplaceChild(node.Parent(), node, ast.NewString(node.Label(reader.Source())))
			} else {
				node.SetAttributeString("rel", []byte(linkRelation))
			}
		}
	}
}

const linkRelation = "nofollow noreferrer"

// relink replaces a link or an image by a plain link with the same words, or by the words alone.
func relink(node ast.Node, address []byte) {
	parent, link := node.Parent(), ast.NewLink()
	switch anchor, isAnchor := bytes.CutPrefix(address, []byte("#")); {
	case len(address) > maxAddressBytes || parent.Kind() == ast.KindLink: // a badge is an image in a link
	case isAnchor:
		link.Destination = slices.Concat([]byte("#"+anchorPrefix), bytes.ToLower(anchor))
	case leadsOutside(address):
		link.Destination = address
		link.SetAttributeString("rel", []byte(linkRelation))
	}
	for node.HasChildren() {
		if link.Destination == nil {
			parent.InsertBefore(parent, node, node.FirstChild())
		} else {
			link.AppendChild(link, node.FirstChild())
		}
	}
	if link.HasChildren() {
		parent.InsertBefore(parent, node, link)
	}
	parent.RemoveChild(parent, node)
}

// leadsOutside reports whether an address is one of the web or of mail. A relative one names a file of the source code, which is not here.
func leadsOutside(address []byte) bool {
	start := strings.ToLower(string(address[:min(len(address), len("https://"))]))
	return strings.HasPrefix(start, "https://") || strings.HasPrefix(start, "http://") || strings.HasPrefix(start, "mailto:")
}
