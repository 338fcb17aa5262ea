package markdown

import (
	"bytes"
	"regexp"
	"strings"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	"github.com/yuin/goldmark/v2/parser"
	"github.com/yuin/goldmark/v2/renderer/html"
	"github.com/yuin/goldmark/v2/text"
	"github.com/yuin/goldmark/v2/util"
)

const (
	// maxNesting bounds the lists and quotes that one line opens.
	maxNesting = 16
	// maxCells bounds the cells of all tables with several columns. Short rows are filled up, so a small text could ask for a billion.
	maxCells = 20_000
	// maxAddressBytes is the length of the longest address that becomes a link.
	maxAddressBytes = 2048
	// headingsAbove is how many levels of headings the page has above a README.
	headingsAbove = 2
)

// readmeParser knows CommonMark with GitHub's tables, strikethrough and bare addresses. It has no parsers for HTML,
// which thus stays text.
var readmeParser = parser.New(
	parser.WithDefaultParsers(false),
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
	parser.WithParagraphTransformers(
		util.Prioritized(parser.LinkReferenceParagraphTransformer, 100),
		util.Prioritized[parser.ParagraphTransformer](limitTables{}, 150), // Tables are made at 200.
	),
	parser.WithASTTransformers(util.Prioritized[parser.ASTTransformer](restrict{}, 100)),
	parser.WithExtensions(extension.NewTableParser(), extension.NewStrikethroughParser(), extension.NewLinkifyParser()),
)

// readmeRenderer aligns cells by attributes, since the Content-Security-Policy allows no inline style.
var readmeRenderer = html.New(html.WithExtensions(
	extension.NewTableHTMLRenderer(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute)),
	extension.NewStrikethroughHTMLRenderer(),
))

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

// limitTables lets paragraphs become tables until the README has maxCells.
type limitTables struct{}

var cellsKey = parser.NewContextKey()

func (limitTables) Transform(paragraph *ast.Paragraph, reader text.Reader, context parser.Context) {
	lines, columns := paragraph.Source(), 0
	for _, line := range lines {
		columns = max(columns, bytes.Count(line.Bytes(reader.Source()), []byte("|")))
	}
	cells, _ := context.Get(cellsKey).(int)
	if cells += columns * len(lines); cells <= maxCells {
		context.Set(cellsKey, cells)
		return
	}
	// Once a paragraph has been replaced, no further transformer sees it or its replacement.
	plain := ast.NewParagraph()
	plain.SetSource(lines)
	paragraph.Parent().ReplaceChild(paragraph, plain)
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
	source, headings := reader.Source(), anchors{}
	for _, node := range nodes {
		switch node := node.(type) {
		case *ast.Heading:
			node.Level = min(node.Level+headingsAbove, 6)
			node.SetAttribute("id", text.NewMultiLineValue(headings.idOf(node, source), text.IdentityDecoder))
		case *ast.CodeBlock: // Its language would become a class, and could be any of the page's.
			node.Info = text.SingleLineValue{}
		case *ast.Image:
			if wordsOf(node, source) == "" {
				node.AppendChild(ast.NewText(literal("image")))
			}
			relink(node, node.Destination.Value(source))
		case *ast.Link:
			relink(node, node.Destination.Value(source))
		case *ast.AutoLink:
			if leadsOutside(node.Destination.Value(source)) {
				node.SetAttribute("rel", linkRelation)
			} else {
				node.Parent().ReplaceChild(node, ast.NewText(node.Label))
			}
		}
	}
}

var linkRelation = text.NewMultiLineValue("nofollow noreferrer", text.IdentityDecoder)

// literal returns a value in which escapes and entities are not resolved again.
func literal(value string) text.SingleLineValue {
	return text.NewSingleLineValue(value, text.IdentityDecoder)
}

// relink replaces a link or an image by a plain link with the same words, or by the words alone.
func relink(node ast.Node, address string) {
	parent := node.Parent()
	var link *ast.Link
	switch anchor, isAnchor := strings.CutPrefix(address, "#"); {
	case len(address) > maxAddressBytes || parent.Kind() == ast.KindLink: // a badge is an image in a link
	case isAnchor:
		link = ast.NewLink(literal("#" + anchorPrefix + strings.ToLower(anchor)))
	case leadsOutside(address):
		link = ast.NewLink(literal(address))
		link.SetAttribute("rel", linkRelation)
	}
	if link != nil && node.HasChildren() {
		parent.InsertBefore(node, link)
	}
	for node.HasChildren() {
		if link == nil {
			parent.InsertBefore(node, node.FirstChild())
		} else {
			link.AppendChild(node.FirstChild())
		}
	}
	parent.RemoveChild(node)
}

// leadsOutside reports whether an address is one of the web or of mail. A relative one names a file of the source code, which is not here.
func leadsOutside(address string) bool {
	start := strings.ToLower(address[:min(len(address), len("https://"))])
	return strings.HasPrefix(start, "https://") || strings.HasPrefix(start, "http://") || strings.HasPrefix(start, "mailto:")
}
