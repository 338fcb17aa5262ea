package advisories

import (
	"maps"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

const (
	secondsPerDay = 24 * 60 * 60
	// paceDays is how far before an ecosystem's newest record its pauses count.
	paceDays = 365
	// maxQuietDays bounds the silence that a slow pace excuses, since the longest pause may have been an outage.
	maxQuietDays = 90
)

// activeDays has those on which an ecosystem has published or changed a record, counted from 1970.
type activeDays map[int]bool

func (c *Compiler) noteDays(record *osvRecord) {
	for i := range record.Affected {
		ecosystem := ecosystemName(record.Affected[i].Package.Ecosystem)
		days := c.days[ecosystem]
		if days == nil || !c.wants(ecosystem) {
			continue
		}
		for _, date := range []time.Time{record.Modified, record.Published} {
			if date.Unix() > 0 && date.Before(c.latest) {
				days[int(date.Unix()/secondsPerDay)] = true
			}
		}
	}
}

func (d activeDays) longestPause() (longest int) {
	days := slices.Sorted(maps.Keys(d))
	for i := 1; i < len(days); i++ {
		if days[len(days)-1]-days[i-1] <= paceDays {
			longest = max(longest, days[i]-days[i-1])
		}
	}
	return longest
}

// Ages describes the ecosystems that the feed has, or has failed to get. One is old if it has been silent for longer than maxAge, and
// than twice its longest pause. A single release is not judged, since those fall silent at their end. With a maxAge of 0 none is old.
func (f *Feed) Ages(now time.Time, maxAge time.Duration) (ages []vulnerabilities.Ecosystem) {
	for _, name := range Ecosystems() {
		all := f.sum(name)
		age := vulnerabilities.Ecosystem{Name: name, Date: all.Date, Fault: shorten(f.ArchiveOf(name).Fault)}
		if all.Records == 0 && age.Fault == "" {
			continue
		}
		quiet := time.Duration(min(2*all.PauseDays, maxQuietDays)) * secondsPerDay * time.Second
		age.Old = all.Records > 0 && maxAge > 0 && now.Sub(all.Date) > max(maxAge, quiet)
		ages = append(ages, age)
	}
	return ages
}
