package markdown

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"
)

func TestRendering(t *testing.T) {
	const rel = ` rel="nofollow noreferrer"`
	for source, want := range map[string]string{
		"# Shop\n\n###### Deep":                  `<h3 id="readme-shop">Shop</h3>` + "\n" + `<h6 id="readme-deep">Deep</h6>`,
		"```x\tfault\na < b\n```":                "<pre><code>a &lt; b\n</code></pre>",
		"[up](#shop)":                            `<a href="#readme-shop">up</a>`,
		"<b onclick=x>bold</b>":                  `&lt;b onclick=x&gt;bold&lt;/b&gt;`,
		"<script>\nalert(1)\n</script>":          "&lt;script&gt;\nalert(1)\n&lt;/script&gt;",
		"![logo](https://example.com/a.png)":     `<a href="https://example.com/a.png"` + rel + `>logo</a>`,
		"![](https://example.com/a.png)":         `>image</a>`,
		"[![](https://a.test)](http://b.test)":   `<a href="http://b.test"` + rel + `>image</a>`,
		"![logo](logo.png)":                      `<p>logo</p>`,
		"[![CI](https://a.test)](http://b.test)": `<p><a href="http://b.test"` + rel + `>CI</a></p>`,
		"[run](javascript:alert(1))":             `<p>run</p>`,
		"[run](java&#115;cript:alert(1))":        `<p>run</p>`,
		"[out](../api/v1/backup)":                `<p>out</p>`,
		"<javascript:alert(1)>":                  `<p>javascript:alert(1)</p>`,
		"see www.example.com":                    `<a href="http://www.example.com"` + rel + `>`,
		"|a|b|\n|-|-:|\n|`x\\|y`|~~2~~|":         "<td><code>x|y</code></td>\n" + `<td align="right"><del>2</del></td>`,
		strings.Repeat("- ", 40):                 "<hr>",
	} {
		got := string(convert(source))
		if checkHarmless(t, source, got); !strings.Contains(got, want) {
			t.Errorf("%q becomes\n%s\nwant\n%s", source, got, want)
		}
	}
}

func TestReadmesThatWereWrittenForOtherSites(t *testing.T) {
	for _, c := range [][2]string{
		{"# Set `DB_HOST` &amp; go (1)", `id="readme-set-db_host--go-1"`},
		{"# Größe 安装", `id="readme-größe-安装"`},
		{"# [Shop](https://a.test)![CI](https://b.test)", `id="readme-shop"`},
		{"# a\n# a-1\n## a", `<h4 id="readme-a-2">`},
		{"[up](#Größe)", `href="#readme-gr%C3%B6%C3%9Fe"`},
		{"\ufeff# Shop", `<h3 id="readme-shop">Shop</h3>`},
		{"---\n# a comment\ntags:\n- <b>\n---\n# Model\n---\n", "<pre><code># a comment\ntags:\n- &lt;b&gt;\n</code></pre>\n<h3"},
		{"---\r\nlicense: mit\r\n---", "<pre><code>license: mit"},
		{"---\nBetween rules\n\n---\n", "<hr>\n<p>Between rules</p>\n<hr>"},
	} {
		got := string(convert(c[0]))
		if checkHarmless(t, c[0], got); !strings.Contains(got, c[1]) {
			t.Errorf("%q becomes\n%s\nwant\n%s", c[0], got, c[1])
		}
	}
}

// checkHarmless fails for any element, attribute or address that a README must not have.
func checkHarmless(t *testing.T, source, rendered string) {
	t.Helper()
	elements := strings.Fields("p h3 h4 h5 h6 a em strong del code pre blockquote ul ol li hr br table thead tbody tr th td")
	for tokens := html.NewTokenizer(strings.NewReader(rendered)); tokens.Next() != html.ErrorToken; {
		token := tokens.Token()
		if token.Type != html.TextToken && !slices.Contains(elements, token.Data) {
			t.Errorf("%q has the element %s", source, token)
		}
		for _, a := range token.Attr {
			harmless := map[string]bool{
				"rel": true, "align": true, "start": true, "id": strings.HasPrefix(a.Val, anchorPrefix),
				"class": a.Val == "notes",
				"href":  strings.HasPrefix(a.Val, "#"+anchorPrefix) || leadsOutside(a.Val),
			}
			if !harmless[a.Key] {
				t.Errorf("%q has %s=%q", source, a.Key, a.Val)
			}
		}
	}
}

func TestRandomTextsStayHarmless(t *testing.T) {
	pieces := []string{
		"[", "]", "(", ")", "![", "](", "<", ">", "\n", "\n\n", " ", "\t", "# ", "- ", "> ", "1. ", "```", "`", "*", "~~", "|", "|-|", "\\", `"`, "&#106;", "&#32;", "[a]: ", "[a]",
		"javascript:", "data:", "https://a.test/", "ftp://a.test", "a@b.test", "#", "<img src=x onerror=y>", "<!--", "{.x #y}", "===", "\x00", "\xff", "word",
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		var source strings.Builder
		for range random.IntN(16) {
			source.WriteString(pieces[random.IntN(len(pieces))])
		}
		checkHarmless(t, source.String(), string(convert(source.String())))
	}
}

func TestSmallTextsDoNotBecomeHuge(t *testing.T) {
	f := newFormatter(time.Minute)
	for name, source := range map[string]string{
		"references": "[a]: https://a.test/" + strings.Repeat("x", 2000) + "\n\n" + strings.Repeat("[a]\n\n", 5000),
		"table":      strings.Repeat("a|", 5000) + "\n" + strings.Repeat("-|", 5000) + strings.Repeat("\nx", 5000),
		"nesting":    strings.Repeat("> - ", 20_000) + "x",
		"length":     strings.Repeat("word\n\n", maxSourceBytes),
	} {
		got := string(f.render(source))
		if len(got) > maxHTMLBytes || strings.Contains(got, "<table") || strings.Contains(got, "<blockquote") {
			t.Errorf("%s: %d bytes: %.200s", name, len(got), got)
		}
		if said := strings.Contains(got, `class="notes"`); said != (name != "table") {
			t.Errorf("%s: a note is shown: %v", name, said)
		}
	}
}

func TestAPageDoesNotWaitForAnotherReadme(t *testing.T) {
	f := newFormatter(time.Millisecond)
	f.turn <- struct{}{}
	if got := string(f.render("# <b>")); !strings.Contains(got, "<pre># &lt;b&gt;</pre>") {
		t.Errorf("while the turn is taken: %s", got)
	}
	<-f.turn
	f.patience = time.Minute
	if got := string(f.render("# <b>")); !strings.Contains(got, "<h3") {
		t.Errorf("afterwards: %s", got)
	}
}

// BenchmarkSlowTexts measures texts of the greatest length that take parsers of Markdown long.
func BenchmarkSlowTexts(b *testing.B) {
	for _, piece := range []string{"[a](", "[", "*a ", "*a_ ", "a* ", "[a][", "`a`` ", "# a\n", "![[]()"} {
		b.Run(piece, func(b *testing.B) {
			for b.Loop() {
				convert(strings.Repeat(piece, maxSourceBytes/len(piece)))
			}
		})
	}
}
