package main

import (
	"io/fs"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"unicode"

	"github.com/atollregistry/atoll/gateway/web/help"
)

var (
	codeBlock   = regexp.MustCompile("(?ms)^```.*?^```")
	codeSpan    = regexp.MustCompile("`[^`\n]+`")
	pageLink    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	pageHeading = regexp.MustCompile(`(?m)^#+ (.+)$`)
	// sourceFile matches a code span that names a file of this repository.
	sourceFile = regexp.MustCompile("`([a-z0-9_./-]+\\.(?:go|proto))`")
)

// TestDocumentLinks: what the documents link to, anchors included, and the source files that they name are there.
func TestDocumentLinks(t *testing.T) {
	root := os.DirFS(filepath.Join("..", ".."))
	pages := map[string]string{}
	sources := map[string]bool{}
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir():
			if base := entry.Name(); base == "testdata" || base == "atoll-data" || strings.HasPrefix(base, ".") && base != "." && base != ".github" {
				return fs.SkipDir
			}
		case name == "cmd/simulate/page.md": // the template of docs/contributing/scale.md, which is checked
		case strings.HasSuffix(name, ".md"):
			content, err := fs.ReadFile(root, name)
			pages[name] = codeBlock.ReplaceAllString(string(content), "")
			return err
		default:
			sources[name] = true
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(pages) < 10 {
		t.Fatalf("found only %d documents", len(pages))
	}
	for page, content := range pages {
		for _, match := range pageLink.FindAllStringSubmatch(codeSpan.ReplaceAllString(content, ""), -1) {
			if fault := checkLink(root, pages, page, match[1]); fault != "" {
				t.Errorf("%s: %s: %s", page, match[1], fault)
			}
		}
		for _, match := range sourceFile.FindAllStringSubmatch(content, -1) {
			if !sources[match[1]] && !sources[path.Join(path.Dir(page), match[1])] {
				t.Errorf("%s: there is no file %s", page, match[1])
			}
		}
	}
}

// checkLink says what is wrong with a link of a page, if anything. Links to other sites are not followed.
func checkLink(root fs.FS, pages map[string]string, page, link string) string {
	target, err := url.Parse(link)
	if err != nil {
		return err.Error()
	}
	if target.IsAbs() {
		return ""
	}
	name := page
	if target.Path != "" {
		name = path.Join(path.Dir(page), target.Path)
	}
	if _, err := fs.Stat(root, name); err != nil {
		return err.Error()
	}
	if target.Fragment != "" && !anchors(pages[name])[target.Fragment] {
		return "there is no such heading"
	}
	return ""
}

// anchors returns the fragments that GitHub gives to a page's headings.
func anchors(content string) map[string]bool {
	found := map[string]bool{}
	times := map[string]int{}
	for _, match := range pageHeading.FindAllStringSubmatch(content, -1) {
		anchor := strings.Map(func(r rune) rune {
			switch {
			case r == ' ':
				return '-'
			case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r):
				return unicode.ToLower(r)
			}
			return -1
		}, match[1])
		if n := times[anchor]; n > 0 {
			found[anchor+"-"+strconv.Itoa(n)] = true
		} else {
			found[anchor] = true
		}
		times[anchor]++
	}
	return found
}

func TestAnchors(t *testing.T) {
	found := anchors("# A `go test`, once\n\n## Nodes\n\ntext\n\n### Nodes\n")
	for _, want := range []string{"a-go-test-once", "nodes", "nodes-1"} {
		if !found[want] {
			t.Errorf("no anchor %s in %v", want, found)
		}
	}
	if len(found) != 3 {
		t.Errorf("%d anchors, want 3: %v", len(found), found)
	}
}

// TestMessagesNameSectionsThatExist reads the product's messages, comments and alerts.
func TestMessagesNameSectionsThatExist(t *testing.T) {
	topic := regexp.MustCompile(`docs/[a-z-]+\.md(#[a-z0-9-]+)?`)
	root := os.DirFS(filepath.Join("..", ".."))
	named := 0
	for _, layer := range []string{"cmd", "node", "gateway", "metadata", "blobstore", "consensus", "deploy"} {
		err := fs.WalkDir(root, layer, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || path.Ext(name) != ".go" && path.Ext(name) != ".yaml" || strings.HasSuffix(name, "_test.go") {
				return err
			}
			content, err := fs.ReadFile(root, name)
			for _, link := range topic.FindAllString(string(content), -1) {
				named++
				if _, found := help.Find(link); !found {
					t.Errorf("%s names %s, which the manual lacks", name, link)
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if named == 0 {
		t.Error("no message names a section")
	}
}
