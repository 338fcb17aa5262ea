package apply

import (
	"crypto/sha256"
	"fmt"
	"reflect"
	"slices"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/proto"
)

// Of an object that has changed in the files, an unattended run applies only the keys and entries that have. Their hashes are further
// parts of the object's record (unchanged.go).

// independentKeys mean the same whatever the other keys of their object say. A server's address and its login, for example, don't.
var independentKeys = strings.Fields(`description visibility quota quota-tags self-service audience require login-life repositories actions format
	ttl keep-running no-watch limit tags platforms every delete on-change publish-private open offline warmers warm`)

func hashedPart(values ...string) string {
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%q", values)))
}

// keepUneditedKeys gives the wanted object the cluster's value of each independent key that is written as in the last unattended run.
func (p *plan) keepUneditedKeys[T any](at configfile.Path, written, wanted, old T) T {
	for field, value := range reflect.ValueOf(written).Fields() {
		key := keyOf(field)
		if !p.onlyChanged || !slices.Contains(independentKeys, key) {
			continue
		}
		values := slices.Sorted(slices.Values(valuesOf(at, value)))
		if p.logins.repeat(contentObject(at), hashedPart(key, fmt.Sprint(p.in.Has(at.To(key)), values))) {
			reflect.ValueOf(&wanted).Elem().FieldByIndex(field.Index).Set(reflect.ValueOf(old).FieldByIndex(field.Index))
		}
	}
	return wanted
}

// entryName has the parts for what an entry of a list is about, such as a member, and for all of it.
type entryName struct{ about, whole string }

func nameEntry(about, says string) entryName {
	return entryName{hashedPart(about), hashedPart(about, says)}
}

func nameRule(r *proto.PolicyRule) entryName {
	gives := fmt.Sprint(r.GetRights(), r.GetSparePrivate())
	if r.GetOutsideProjects() { // The names of other rules are on record.
		gives += " outside-projects"
	}
	return nameEntry(fmt.Sprint(r.GetSubjects(), r.GetRepositories()), gives)
}

// keepUneditedEntries returns the wanted entries without those that people have removed since the last unattended run, and with those
// that they have added or changed. Where the files have changed or dropped the same entry, the files win.
func (p *plan) keepUneditedEntries[E any](at configfile.Path, written, wanted, old []E, nameOf func(E) entryName) (entries []E) {
	if !p.onlyChanged {
		return wanted
	}
	o := contentObject(at)
	earlier, edited, stored := p.logins.earlier[o], map[string]bool{}, map[entryName]bool{}
	for _, entry := range written {
		name := nameOf(entry)
		p.logins.given.add(o, name.about, name.whole)
		edited[name.about] = edited[name.about] || !earlier[name.whole]
	}
	for _, entry := range old {
		stored[nameOf(entry)] = true
	}
	entries = slices.DeleteFunc(slices.Clone(wanted), func(entry E) bool { return earlier[nameOf(entry).whole] && !stored[nameOf(entry)] })
	for _, entry := range entries {
		delete(stored, nameOf(entry))
	}
	for _, entry := range old {
		name := nameOf(entry)
		byHand := stored[name] && earlier != nil && !earlier[name.whole]
		dropped := earlier[name.about] && !p.logins.given[o][name.about]
		if byHand && !dropped && !edited[name.about] {
			entries = append(entries, entry)
		}
	}
	return entries
}

// keepUneditedRules is keepUneditedEntries for a policy. It returns nil if that leaves the wanted one as it is.
func (p *plan) keepUneditedRules(at configfile.Path, written, wanted, old *proto.Policy) *proto.Policy {
	given := entriesOf(wanted)
	entries := p.keepUneditedEntries(at, entriesOf(written), given, entriesOf(old), func(entry *proto.Policy) entryName {
		if rules := entry.GetRules(); len(rules) > 0 {
			return nameRule(rules[0])
		}
		return nameEntry(partOf(entry), "")
	})
	if slices.Equal(entries, given) {
		return nil
	}
	merged := &proto.Policy{}
	for _, entry := range entries {
		pb.Merge(merged, entry)
	}
	return merged
}
