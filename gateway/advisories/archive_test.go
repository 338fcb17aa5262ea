package advisories

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
)

func TestAnArchiveThatFailsLeavesNothing(t *testing.T) {
	shared := record("T-1", "", affects("npm", "a", "introduced=0"), affects("PyPI", "a", "introduced=0"), affects("Go", "a", "introduced=0"))
	c := newCompiler(t)
	c.spill.limit = 1
	for _, ecosystem := range []string{"Go", "npm", "PyPI"} {
		content, err := io.ReadAll(archiveOf(t, shared, shared))
		must(t, err)
		if ecosystem == "npm" {
			content[bytes.Index(content, []byte("1.json"))+20] ^= 1
		}
		err = c.AddArchive(t.Context(), Archive{Ecosystem: ecosystem}, bytes.NewReader(content), int64(len(content)))
		if (err != nil) != (ecosystem == "npm") {
			t.Fatalf("%s gives %v", ecosystem, err)
		}
	}
	feed := push(t, c)
	m := feed.matcher(t)
	if len(m.Tables) != 2 || m.Has("npm") || m.Records != 2 {
		t.Errorf("the feed is %+v", m.Feed)
	}
	for _, table := range m.Tables {
		must(t, CheckTable(t.Context(), table, bytes.NewReader(feed.blobs[table.Digest])))
	}
}

func TestAKeptTableLendsItsSeverities(t *testing.T) {
	rated := affects("Debian:12", "a", "introduced=0", `"ecosystem_specific":{"urgency":"low"}`)
	earlier := compile(t, record("DEBIAN-CVE-2026-0001", critical, rated))
	table := earlier.matcher(t).Tables[0]
	c := newCompiler(t)
	must(t, c.BorrowFrom(t.Context(), table, bytes.NewReader(earlier.blobs[table.Digest])))
	archive := archiveOf(t, record("T-1", `"aliases":["CVE-2026-0001"]`, affects("npm", "a", "introduced=0")))
	must(t, c.Add(t.Context(), archive, archive.Size()))
	if got := brief(match(t, push(t, c).matcher(t), nil, pkg("npm", "a", "1.0.0"))); got != "CVE-2026-0001 critical" {
		t.Errorf("got %q", got)
	}
}

func TestSuccessorOfFeedsWithoutArchives(t *testing.T) {
	feed := func(debian, npm uint64) *Feed {
		return &Feed{Records: debian + npm, Tables: []Table{{Name: "Debian:12", Records: debian}, {Name: "npm", Records: npm}}}
	}
	next, refused := feed(100, 10).Successor(feed(20, 11), false)
	if refused == nil || next.Records != 111 || next.Tables[0].Records != 100 || !strings.Contains(next.ArchiveOf("Debian").Fault, "smaller") {
		t.Errorf("got %+v, %v", next, refused)
	}
}

func TestAnEcosystemIsJudgedByItsPace(t *testing.T) {
	for name, c := range map[string]struct {
		daysAgo []int
		old     bool
	}{
		"within max-age":         {[]int{6, 7, 8}, false},
		"daily, and stopped":     {[]int{8, 9, 10}, true},
		"monthly":                {[]int{40, 70, 100}, false},
		"monthly, and stopped":   {[]int{61, 91, 121}, true},
		"after a long outage":    {[]int{91, 300}, true},
		"slow only long ago":     {[]int{8, 9, 500, 600}, true},
		"a single record":        {[]int{270}, true},
		"with a release at rest": {[]int{1, 900}, false},
	} {
		var records []string
		for i, days := range c.daysAgo {
			modified := fmt.Sprintf(`"modified":%q`, testNow.AddDate(0, 0, -days).Format(time.RFC3339))
			records = append(records, record(fmt.Sprint("T-", i), modified, affects(fmt.Sprint("Debian:", 13-i), "a", "introduced=0")))
		}
		feed := compile(t, records...).matcher(t)
		if ages := feed.Ages(testNow, DefaultMaxAge); len(ages) != 1 || ages[0].Old != c.old || feed.Ages(testNow, 0)[0].Old {
			t.Errorf("%s: got %+v", name, ages)
		}
	}
}

func TestAnEcosystemThatNeverCameKeepsImagesOut(t *testing.T) {
	c := newCompiler(t)
	archive := archiveOf(t, record("T-1", "", affects("Go", "a", "introduced=0")))
	must(t, c.Add(t.Context(), archive, archive.Size()))
	c.Fail("npm", io.ErrUnexpectedEOF)
	gaps := match(t, push(t, c).matcher(t), nil, pkg("npm", "a", "1"), pkg("pypi", "a", "1")).NotCovered
	if len(gaps) != 2 || !gaps[0].System || gaps[1].System {
		t.Errorf("the gaps are %+v", gaps)
	}
}
