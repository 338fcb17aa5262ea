package advisories

import (
	"errors"
	"fmt"
	"slices"
)

const minuteLayout = "2006-01-02 15:04 MST"

// Successor returns the feed that follows f when next is loaded, which is next itself if it needs nothing of f. An ecosystem keeps
// its tables if its archive has failed, and, without force, if it is worse in next. refused says which are worse, and why.
func (f *Feed) Successor(next *Feed, force bool) (_ *Feed, refused error) {
	for _, ecosystem := range Ecosystems() {
		worse := f.checkEcosystem(next, ecosystem)
		fault := next.ArchiveOf(ecosystem).Fault
		switch {
		case worse == nil:
		case fault != "" && len(next.TablesOf(ecosystem)) == 0:
			next = next.keeping(f, ecosystem, fault)
		case !force:
			next = next.keeping(f, ecosystem, worse.Error())
			refused = errors.Join(refused, worse)
		}
	}
	return next, refused
}

// checkEcosystem fails if an ecosystem is older in next, or has lost more than half of its records. Single tables may go, as those of
// old releases do.
func (f *Feed) checkEcosystem(next *Feed, name string) error {
	switch before, after := f.sum(name), next.sum(name); {
	case after.Records*2 < before.Records:
		return fmt.Errorf("the feed is much smaller than the active one (%d records for %s instead of %d)", after.Records, name, before.Records)
	case after.Date.Before(before.Date):
		return fmt.Errorf("the feed's records for %s are older than the active ones (%s instead of %s)",
			name, after.Date.UTC().Format(minuteLayout), before.Date.UTC().Format(minuteLayout))
	}
	return nil
}

// keeping returns a copy of f in which one ecosystem is that of an earlier feed.
func (f *Feed) keeping(earlier *Feed, ecosystem, fault string) *Feed {
	archives := map[string]Archive{}
	for _, archive := range f.Archives {
		archives[archive.Ecosystem] = archive
	}
	if len(archives) == 0 { // An earlier release has compiled it.
		archives[""] = Archive{Records: f.Records, Dropped: f.Dropped}
	}
	if _, hasOwn := archives[ecosystem]; !hasOwn {
		mixed := archives[""]
		mixed.Records -= min(mixed.Records, f.ArchiveOf(ecosystem).Records)
		mixed.ETag = "" // The feed no longer has what that archive says.
		archives[""] = mixed
	}
	kept := earlier.ArchiveOf(ecosystem)
	kept.Fault = fault
	archives[ecosystem] = kept
	others := slices.DeleteFunc(slices.Clone(f.Tables), func(t Table) bool { return ecosystemName(t.Name) == ecosystem })
	return newFeed(append(others, earlier.TablesOf(ecosystem)...), archives)
}
