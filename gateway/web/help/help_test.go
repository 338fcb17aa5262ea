package help

import (
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/docs"
)

func pages() []Section {
	return slices.DeleteFunc(slices.Clone(allSections()), func(s Section) bool { return s.Anchor != "" })
}

func TestManualFitsItsBudget(t *testing.T) {
	const budget = 55_000
	words := 0
	for _, page := range pages() {
		if page.Page != "commands" && page.Page != "configuration" { // These are generated.
			words += len(strings.Fields(page.Markdown))
		}
	}
	t.Logf("the manual has %d words", words)
	if words > budget {
		t.Errorf("the manual may have %d words: move reasons and formats to a DESIGN.md, and remedies into the error message", budget)
	}
}

func TestEveryPageIsWholeAndInTheIndex(t *testing.T) {
	index, _ := Find("")
	files, err := fs.Glob(docs.Files, "*.md")
	if err != nil || len(files) == 0 {
		t.Fatalf("the manual has no pages: %v", err)
	}
	for _, file := range files {
		page, _ := findWritten(file)
		if content, _ := docs.Files.ReadFile(file); page.Markdown != string(content) {
			t.Errorf("%s must begin with its only title", file)
		}
		if page.Page != indexPage && !pointer.MatchString(page.ownText) && !strings.Contains(index.Markdown, "("+file+")") {
			t.Errorf("docs/README.md does not list %s", file)
		}
	}
}

func TestOnlyThePageOnUpgradesNamesReleases(t *testing.T) {
	release := regexp.MustCompile(`[ (]0\.[1-9]\.\d\b`)
	for _, page := range pages() {
		if named := release.FindString(page.Markdown); (named != "") != (page.Page == "upgrade") {
			t.Errorf("%s names the release %q", page.Topic(), named)
		}
	}
}

func TestFind(t *testing.T) {
	for topic, want := range map[string]string{
		"": "readme.md", "backup": "backup.md", "Backup.md": "backup.md", "docs/backup.md#verify": "backup.md#verify",
		"alerts#AtollDown": "alerts.md#atolldown", "docs/halt.md": "recover.md#nodes-have-halted",
		"backup#nothing": "", "../README.md": "", "contributing/testing.md": "",
	} {
		if section, found := Find(topic); found != (want != "") || found && section.Topic() != want {
			t.Errorf("%q leads to %s (found: %t), want %q", topic, section.Topic(), found, want)
		}
	}
}

func TestSectionsEndAtTheNextHeadingOfTheirLevel(t *testing.T) {
	const first = "## A `b`, c\n```sh\n# no heading\n```\n### Below\ntext\n"
	sections := splitPage("page", []byte("# Title\n"+first+"## Last\n"))
	if len(sections) != 4 {
		t.Fatalf("the page has %d sections, want 4", len(sections))
	}
	if s := sections[1]; s.Markdown != first || s.Title != "Title: A b, c" || s.Anchor != "a-b-c" || strings.Contains(s.ownText, "text") {
		t.Errorf("the first section is %+v", s)
	}
}

func TestRenderedPagesHaveTheirAnchorsLinksAndPictures(t *testing.T) {
	rendered := map[string]string{}
	for _, page := range pages() {
		rendered[page.Page] = string(page.HTML())
	}
	for _, section := range allSections() {
		if times := strings.Count(rendered[section.Page], ` id="`+section.Anchor+`"`); section.Anchor != "" && times != 1 {
			t.Errorf("%s is the anchor of %d headings", section.Topic(), times)
		}
	}
	ownPageElsewhere := regexp.MustCompile(sourceCode + `docs/[\w-]+\.md`)
	picture := regexp.MustCompile(`src="(?:static/manual/)?([^"]+)"`)
	for page, html := range rendered {
		if link := ownPageElsewhere.FindString(html); link != "" {
			t.Errorf("%s needs the internet for %s", page, link)
		}
		for _, match := range picture.FindAllStringSubmatch(html, -1) {
			if _, err := fs.Stat(docs.Files, match[1]); err != nil {
				t.Errorf("%s: %v", page, err)
			}
		}
	}
}

func TestSearchFindsWhatPeopleAskFor(t *testing.T) {
	for words, want := range map[string]string{
		"imagePullSecrets":              "pull-secrets.md",
		"helm push":                     "artifacts.md",
		"docker/login-action":           "ci.md",
		"x509: certificate has expired": "tls.md#the-certificate-has-expired",
		"how do I remove a node?":       "operations.md#remove-a-node",
		"AtollNodeDown":                 "alerts.md#atollnodedown",
		"restoring deleted tags":        "undo.md",
	} {
		var best []string
		for _, match := range Search(words) {
			best = append(best, match.Topic())
		}
		best = best[:min(len(best), 3)]
		if !slices.ContainsFunc(best, func(topic string) bool { return strings.HasPrefix(topic, want) }) {
			t.Errorf("%q finds %v first, want %s", words, best, want)
		}
	}
	for _, words := range []string{"", " ?! ", "zzyzx", "\xff"} {
		if matches := Search(words); len(matches) > 0 {
			t.Errorf("%q finds %s", words, matches[0].Topic())
		}
	}
}

func TestWordsGetOnlyPointersThatFit(t *testing.T) {
	for _, topics := range usualWords {
		for topic := range strings.FieldsSeq(topics) {
			if _, found := Find(topic); !found {
				t.Errorf("the manual has no %s", topic)
			}
		}
	}
	for word, want := range map[string]string{
		"purge": "space.md#space-now retention.md", "readonly": "operations.md#freeze-the-registry", "quotas": "quotas.md",
		"rollback": "undo.md#restore-an-overwritten-or-deleted-tag", "audit": "audit.md", "proxy": "upstreams.md",
		"immutable": "projects.md#immutable-tags-and-retention", "rename": "push.md#copy-or-rename-an-image", "can-i": "access.md#who-has-access",
		"harbor": "harbor.md", "format": "", "verbose": "", "build": "", "the": "", "snapshot": "backup.md", "lock": "",
		"lock tag": "projects.md#immutable-tags-and-retention", "expire tag": "retention.md",
	} {
		var topics []string
		word, subject, _ := strings.Cut(word, " ")
		for _, section := range About(word, subject) {
			topics = append(topics, section.Topic())
		}
		if got := strings.Join(topics, " "); got != want {
			t.Errorf("%s leads to %q, want %q", word, got, want)
		}
	}
}

func TestExcerptsArePlainText(t *testing.T) {
	const text = "- **Bold** and *slanted* [words](a.md) of `team/**`\n\n| a | b |\n|-|-|\n| `cell` | more |\n\n```sh\nrun this\n```\n"
	for term, want := range map[string]string{"bold": "Bold and slanted words of team/**", "cell": "cell · more", "run": "run this"} {
		if got := excerpt(text, []string{term}); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
