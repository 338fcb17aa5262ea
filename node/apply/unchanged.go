package apply

import (
	"crypto/sha256"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Nobody reads the difference of an unattended run, and a mere restart of its process causes one. So it applies only the objects whose
// parsed content differs from that of the last such run, and undoes nothing else that people have done in the cluster. The cluster
// records a hash of each object, after the run's other writes.

const (
	// contentPrefix begins the section of such a record. A record of the name whole says that its section was pruned.
	contentPrefix = "content-"
	prunedPart    = "pruned"

	staySo = "these were added, changed, removed or revoked in the cluster, and stay so: %s; bring the files up to date, or apply them once without --watch"
)

func contentObject(at configfile.Path) object {
	o := objectAt(at)
	return object{contentPrefix + o.section, o.name}
}

// skipUnchanged takes the unchanged objects out of the files.
func (p *plan) skipUnchanged() {
	keys := parts{}
	for _, at := range p.in.Paths() {
		if len(at) == 3 { // Without prune, a key that is left out is not the same as an empty one.
			keys.add(objectAt(at), at[2])
		}
	}
	if p.in.Policy != "" && p.isUnchanged(configfile.Path{kindPolicy}, p.in.Policy, nil) {
		p.in.Policy = ""
	}
	for field, section := range reflect.ValueOf(p.in.File).Fields() {
		if section.Kind() != reflect.Map || !p.in.Has(configfile.Path{keyOf(field)}) {
			continue
		}
		if p.prune {
			p.logins.repeat(object{contentPrefix + keyOf(field), whole}, prunedPart)
		}
		for _, name := range section.MapKeys() {
			at := configfile.Path{keyOf(field), name.String()}
			if p.isUnchanged(at, section.MapIndex(name).Interface(), names(keys[objectAt(at)])) {
				section.SetMapIndex(name, reflect.Value{})
			}
		}
	}
}

// isUnchanged records an object's content, and reports whether the last unattended run has had the same.
func (p *plan) isUnchanged(at configfile.Path, content any, keys []string) bool {
	samePassword := true
	if user, isUser := content.(configfile.User); isUser { // A fast hash of a password could be cracked.
		samePassword = supplied(user.Password) == "" || p.logins.givenPassword(objectAt(at).name, supplied(user.Password)) != ""
		user.Password = configfile.Secret{}
		content = user
	}
	values := valuesOf(at, reflect.ValueOf(p.withModes(at, content)))
	slices.Sort(values)
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q", values, keys))
	same := p.logins.repeat(contentObject(at), fmt.Sprintf("%x", sum)) && samePassword || p.isIssuerOfLevel5(at)
	if o := contentObject(at); same {
		p.logins.given.add(o, names(p.logins.earlier[o])...)
	}
	if o := objectAt(at); same && p.isOfSource(at) { // Its source still gives all of it.
		p.given.add(o, names(p.earlier[o])...)
	}
	return same
}

// valuesOf returns a line for each value that is set. Their hash is stored, so it must not change when a release adds a key.
func valuesOf(at configfile.Path, v reflect.Value) (lines []string) {
	if v.IsZero() {
		return nil
	}
	switch value := v.Interface().(type) {
	case configfile.Value, configfile.Secret:
		return valuesOf(at, v.FieldByName("Text"))
	case configfile.Rules:
		for _, entry := range entriesOf(parsedRules(at, value)) {
			lines = append(lines, partOf(entry))
		}
		return lines
	}
	switch v.Kind() {
	case reflect.Struct:
		for field, value := range v.Fields() {
			lines = append(lines, valuesOf(at.To(keyOf(field)), value)...)
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			lines = append(lines, valuesOf(at.To(key.String()), value)...)
		}
	case reflect.Slice:
		for _, element := range v.Seq2() { // The order of a list means nothing.
			lines = append(lines, fmt.Sprintf("%q", valuesOf(at, element)))
		}
	default:
		lines = append(lines, fmt.Sprintf("%q %v", at[min(2, len(at)):], reflect.Indirect(v)))
	}
	return lines
}

func keyOf(field reflect.StructField) string {
	key, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
	return key
}

// parsedRules returns the policy, or the rules of a project. The plan for the whole files has checked them.
func parsedRules(at configfile.Path, text configfile.Rules) (rules *proto.Policy) {
	if at[0] == kindPolicy {
		rules, _ = policy.Parse([]byte(text))
	} else {
		rules, _ = policy.ParseProjectRules(at[1], []byte(text))
	}
	return rules
}

// hasLeftFiles reports whether an unattended run prunes an object: the files have had it, or this is the first run to prune its section.
func (p *plan) hasLeftFiles(at configfile.Path) bool {
	o := contentObject(at)
	return p.logins.given[o] == nil && (p.logins.earlier[o] != nil || !p.logins.earlier[object{o.section, whole}][prunedPart])
}

// warnOfSkipped names what the plan for the whole files would have changed, or has withheld, and this one leaves alone.
func (p *plan) warnOfSkipped(all *plan) {
	planned := map[string]bool{}
	for _, change := range p.changes {
		planned[fmt.Sprint(change, change.Details)] = true
	}
	skipped := slices.Concat(p.about[staySo], all.about[staySo])
	for _, change := range all.changes {
		if change.Kind != kindSource && !planned[fmt.Sprint(change, change.Details)] {
			skipped = append(skipped, strings.TrimSpace(change.Kind+" "+change.Name))
		}
	}
	for _, warning := range []string{staysRemoved, staysRevoked} {
		delete(p.about, warning)
		p.warn(warning, all.about[warning]...)
	}
	delete(p.about, staySo)
	p.warn(staySo, slices.Compact(slices.Sorted(slices.Values(skipped)))...)
}
