package simtest

import (
	"math"
	"slices"
)

// moment orders the beginnings and ends of requests, of which many can share one virtual time.
type moment int

// never is the end of a write whose outcome is unknown: it may still take effect at any time.
const never moment = math.MaxInt

// key names something that clients can change, such as a tag or a secret.
type key struct {
	kind string
	// scope is its repository or project, if it has one.
	scope, name string
}

// The kinds of keys.
const (
	ofImage      = "image"
	ofTag        = "tag"
	ofRepository = "repository"
	// ofFamily stands for the members of an image, and ofPart for a platform that a client deletes by itself.
	ofFamily       = "family"
	ofPart         = "part"
	ofRunning      = "running"
	ofWanted       = "wanted"
	ofBan          = "ban"
	ofAccount      = "account"
	ofLogin        = "login"
	ofMember       = "member"
	ofVisibility   = "visibility"
	ofStandbyToken = "standby token"
	ofDeed         = "deed"
)

// The values of keys, beside digests, roles and visibilities. Each key is absent before its first write.
const (
	absent    = ""
	present   = "present"
	inHistory = "in history"
	gone      = "deleted for good"
	revoked   = "revoked"
	disabled  = "disabled"
	banned    = "banned"
	// A family is whole if all its members have to be there whenever their image is, and partial if some may be there.
	whole   = "whole"
	partial = "partial"
)

// outcome is what a client knows of its request.
type outcome int

const (
	unknown outcome = iota
	acknowledged
	refused
)

// write is a request to give a key a value.
type write struct {
	key
	value        string
	began, ended moment
	// doubted says that it need not have taken effect, or may have been lost in a disaster. It then replaces no earlier write.
	doubted bool
	// lastsUntil, unless it is 0, is the moment after which no new read can see it.
	lastsUntil moment
}

func (w *write) isPush() bool { return w.kind == ofImage && w.value == present || w.value == whole }

// ledger has what clients were told. It knows nothing of the nodes.
type ledger struct {
	last   moment
	writes map[key][]*write
	// keys has those of writes, in the order of their first write.
	keys []key
}

func (l *ledger) now() moment {
	l.last++
	return l.last
}

// begin notes a write whose request is about to be sent.
func (l *ledger) begin(k key, value string) *write {
	if l.writes == nil {
		l.writes = map[key][]*write{}
	}
	if _, known := l.writes[k]; !known {
		l.keys = append(l.keys, k)
	}
	begun := &write{key: k, value: value, began: l.now(), ended: never}
	l.writes[k] = append(l.writes[k], begun)
	return begun
}

// settle notes the answer to the request of some writes.
func (l *ledger) settle(told outcome, writes ...*write) {
	for _, settled := range writes {
		switch told {
		case acknowledged:
			settled.ended = l.now()
		case refused:
			l.writes[settled.key] = those(l.writes[settled.key], func(other *write) bool { return other != settled })
		}
	}
}

// since returns the writes that had not been acknowledged at a moment.
func (l *ledger) since(from moment) (later []*write) {
	for _, k := range l.keys {
		later = append(later, those(l.writes[k], func(w *write) bool { return w.ended > from })...)
	}
	return later
}

// doubt notes that all after a moment may be lost, and returns the writes that were not in doubt before.
func (l *ledger) doubt(from moment) []*write {
	lost := those(l.since(from), func(w *write) bool { return !w.doubted })
	for _, w := range lost {
		w.doubted = true
	}
	return lost
}

// values returns what a read may see that ends now, at a site that has all writes up to a moment.
func (l *ledger) values(k key, from moment) (possible []string) {
	var replacedBefore moment
	for _, w := range l.writes[k] {
		if w.ended < from && !w.doubted {
			replacedBefore = max(replacedBefore, w.began)
		}
	}
	if replacedBefore == 0 {
		possible = append(possible, absent)
	}
	for _, w := range l.writes[k] {
		isOver := w.lastsUntil != 0 && w.lastsUntil < from && !w.doubted
		if w.ended > replacedBefore && !isOver && !slices.Contains(possible, w.value) {
			possible = append(possible, w.value)
		}
	}
	return possible
}

// keysOf returns the keys of a kind in a scope.
func (l *ledger) keysOf(kind, scope string) []key {
	return those(l.keys, func(k key) bool { return k.kind == kind && k.scope == scope })
}

// odds says whether something may be true, and whether it must be.
type odds struct{ may, must bool }

func surely(holds bool) odds   { return odds{holds, holds} }
func (a odds) and(b odds) odds { return odds{a.may && b.may, a.must && b.must} }
func (a odds) or(b odds) odds  { return odds{a.may || b.may, a.must || b.must} }
func (a odds) not() odds       { return odds{!a.must, !a.may} }

// is returns the odds that a key has one of some values.
func (l *ledger) is(k key, from moment, wanted ...string) odds {
	result := odds{must: true}
	for _, value := range l.values(k, from) {
		matches := slices.Contains(wanted, value)
		result = odds{result.may || matches, result.must && matches}
	}
	return result
}

// ripen gives an acknowledged write another value from its end on. Reads that began before may still see the first one.
func (l *ledger) ripen(w *write, value string) {
	earlier := *w
	earlier.lastsUntil = w.ended
	l.writes[w.key] = append(l.writes[w.key], &earlier)
	w.value = value
}
