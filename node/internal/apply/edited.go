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
	ttl tags platforms every delete on-change open offline warmers warm`)

func hashedPart(values ...string) string {
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%q", values)))
}

// keepUneditedKeys gives the wanted object the cluster's value of each independent key that is written as in the last unattended run.
func keepUneditedKeys[T any](p *plan, at configfile.Path, written, wanted, old T) T {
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

// keepUneditedEntries returns the wanted entries without those that people have removed since the last unattended run, and then those
// that they have added.
func keepUneditedEntries[E any](p *plan, at configfile.Path, wanted, old []E, nameOf func(E) string) (entries []E) {
	if !p.onlyChanged {
		return wanted
	}
	o := contentObject(at)
	stored := map[string]bool{}
	for _, entry := range old {
		stored[hashedPart(nameOf(entry))] = true
	}
	for _, entry := range wanted {
		if part := hashedPart(nameOf(entry)); !p.logins.repeat(o, part) || stored[part] {
			entries = append(entries, entry)
		}
	}
	for _, entry := range old {
		if part := hashedPart(nameOf(entry)); p.logins.earlier[o] != nil && !p.logins.earlier[o][part] && !p.logins.given[o][part] {
			entries = append(entries, entry)
		}
	}
	return entries
}

// keepUneditedRules is keepUneditedEntries for a policy. It returns nil if that leaves the wanted one as it is.
func (p *plan) keepUneditedRules(at configfile.Path, wanted, old *proto.Policy) *proto.Policy {
	given := entriesOf(wanted)
	entries := keepUneditedEntries(p, at, given, entriesOf(old), partOf)
	if slices.Equal(entries, given) {
		return nil
	}
	merged := &proto.Policy{}
	for _, entry := range entries {
		pb.Merge(merged, entry)
	}
	return merged
}
