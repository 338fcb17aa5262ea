package webtest

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/html"

	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/gateway/web"
	"github.com/atollregistry/atoll/node/nodetest"
)

// maxAlike bounds how many addresses with the same page and parameters a crawl reads.
const maxAlike = 25

// site reads the pages without a browser, which takes a hundredth of the time.
type site struct {
	t      *testing.T
	m      *nodetest.Member
	client *http.Client
	// reached has the pages that have answered, and seen the traits that each has shown so far.
	reached map[string]bool
	seen    map[[2]string]bool
}

func newSite(t *testing.T, m *nodetest.Member) *site {
	client := &http.Client{Transport: &http.Transport{}, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	t.Cleanup(client.CloseIdleConnections)
	return &site{t, m, client, map[string]bool{}, map[[2]string]bool{}}
}

// ask sends a request as a user, or as nobody if the name is empty.
func (s *site) ask(user, method, address string, form url.Values) (*http.Response, string) {
	s.t.Helper()
	request := requesttest.New(s.t, method, s.m.URL()+web.Prefix+address, strings.NewReader(form.Encode()))
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if user != "" {
		request.SetBasicAuth(user, password)
	}
	answer := requesttest.Do(s.t, s.client, request)
	return answer.Response, answer.Text
}

// post has the operator send a form, whose fields are given as name and value in turn.
func (s *site) post(address string, pairs ...string) {
	s.t.Helper()
	form := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		form.Set(pair[0], pair[1])
	}
	if response, page := s.ask(operatorName, http.MethodPost, address, form); response.StatusCode >= http.StatusBadRequest {
		s.t.Fatalf("%s, %v: %s: %s", address, form, response.Status, faultOf(page))
	}
}

func faultOf(page string) string {
	_, fault, _ := strings.Cut(page, `class="fault"`)
	fault, _, _ = strings.Cut(fault, "</div>")
	return fault
}

// crawl follows the links from the home page and from more, and fails for those that lead to an error. It returns the addresses at
// which a page shows a new trait.
func (s *site) crawl(user string, more []string) (novel []string) {
	s.t.Helper()
	queue := append([]string{""}, more...)
	origin, alike := map[string]string{}, map[string]int{}
	for ; len(queue) > 0; queue = queue[1:] {
		address := queue[0]
		page, _, _ := strings.Cut(address, "?")
		response, body := s.ask(user, http.MethodGet, address, nil)
		s.reached[page] = true
		from, linked := origin[address]
		switch {
		case response.StatusCode == http.StatusUnauthorized && user == "":
			page = "login"
		case response.StatusCode == http.StatusNotFound && strings.Contains(body, "Restore repository"): // Activity leads there.
		case response.StatusCode >= http.StatusBadRequest && linked:
			if s.learn(page, []string{response.Status}) { // It is told once.
				s.t.Errorf("%q links to %q: %s: %s", shorten(from), shorten(address), response.Status, faultOf(body))
			}
			continue
		}
		links := []string{response.Header.Get("Location")}
		if links[0] == "" && strings.HasPrefix(response.Header.Get("Content-Type"), "text/html") {
			var traits []string
			if links, traits = readPage(body); s.learn(page, traits) {
				novel = append(novel, address)
			}
		}
		for _, link := range links {
			next, shape := ownAddress(link)
			if _, known := origin[next]; !known && next != "" && alike[shape] < maxAlike && !slices.Contains(more, next) {
				origin[next], queue = address, append(queue, next)
				alike[shape]++
			}
		}
	}
	return novel
}

// learn reports whether a page has traits that it has not shown before.
func (s *site) learn(page string, traits []string) (learned bool) {
	for _, trait := range traits {
		if key := [2]string{page, trait}; !s.seen[key] {
			s.seen[key], learned = true, true
		}
	}
	return learned
}

// ownAddress returns where below /ui/ a link leads, and what addresses that are like it have in common. Both are empty for other links.
func ownAddress(link string) (address, shape string) {
	u, err := url.Parse(link)
	if err != nil || u.IsAbs() || u.Path == "" || strings.Contains(strings.TrimPrefix(u.Path, "./"), "/") {
		return "", ""
	}
	u.Path, u.Fragment = strings.TrimPrefix(u.Path, "./"), ""
	shape = u.Path + "?" + strings.Join(slices.Sorted(maps.Keys(u.Query())), "&") + u.Query().Get("tab")
	if strings.Contains(link, long) {
		shape += long
	}
	return u.String(), shape
}

// readPage returns the links of a page, and its traits: the elements below its menu with their classes, its tab, and the elements
// that hold a long name.
func readPage(page string) (links, traits []string) {
	document, _ := html.Parse(strings.NewReader(page)) // Every text is HTML.
	inMain := false
	for node := range document.Descendants() {
		inMain = inMain || node.Type == html.ElementNode && node.Data == "main"
		switch {
		case node.Type == html.TextNode && inMain && strings.Contains(node.Data, long):
			traits = append(traits, long+" in "+node.Parent.Data+"."+attribute(node.Parent, "class")+attribute(node.Parent, "data-label"))
		case node.Type == html.TextNode && inMain && attribute(node.Parent, "aria-current") != "":
			traits = append(traits, "tab "+node.Data)
		case node.Type == html.ElementNode && inMain:
			traits = append(traits, node.Data+"."+attribute(node, "class"))
		}
		if node.Type == html.ElementNode && node.Data == "a" {
			links = append(links, attribute(node, "href"))
		}
	}
	return links, traits
}

func attribute(node *html.Node, name string) string {
	for _, a := range node.Attr {
		if a.Key == name {
			return a.Val
		}
	}
	return ""
}
