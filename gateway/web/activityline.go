package web

import (
	"cmp"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/events"
)

// activityKind is a kind of activity, with its name in the filter and its icon.
type activityKind struct{ Name, Title, icon string }

var activityKinds = []activityKind{
	{events.KindPushed, "Pushes", "upload"}, {events.KindAttached, "Attachments", "signature"}, {events.KindDeleted, "Deletions", "delete"},
	{events.KindExpired, "Retention", "delete"}, {events.KindRestored, "Restores", "undo"}, {events.KindDropped, "Freed space", "usage"},
	{events.KindChecked, "Checks", "search"}, {events.KindConfigured, "Configuration", "edit"},
}

// activityLine says an activity in people's words.
type activityLine struct {
	events.Activity
	// ID is that of its dialog.
	ID string
	// Brief is for a short list, and ofTag for the activity of one tag.
	Brief, ofTag bool
}

// briefTargets is how many tags and images a brief line names.
const briefTargets = 3

// Icon is the name of its kind's.
func (l activityLine) Icon() string {
	if i := slices.IndexFunc(activityKinds, func(k activityKind) bool { return k.Name == l.Kind }); i >= 0 {
		return activityKinds[i].icon
	}
	return "activity"
}

// Who is the person or robot, or what stands in their place.
func (l activityLine) Who() string {
	switch {
	case l.Account != "":
		return strings.TrimPrefix(l.Account, "user:")
	case l.Kind == events.KindExpired && l.Action != "manifest_expired":
		return "Retention"
	case l.Kind == events.KindExpired, l.Kind == events.KindChecked, l.Kind == events.KindDropped, l.Kind == events.KindConfigured:
		return "atoll"
	}
	return "Somebody" // Where logins are off, pushes have no account.
}

var (
	// actionWords are for the actions that their names don't say well enough.
	actionWords = map[string]string{
		"history_dropped": "dropped from the history of", "blob_deleted": "deleted a layer of", "collected": "collected garbage of",
		"settings_changed": "changed the setting", "policy_changed": "changed the policy to", "repository_described": "described",
		"manifest_admitted": "had the gate admit", "vulnerabilities_found": "found vulnerabilities in", "layer_not_examined": "could not examine a layer of",
		"cluster_frozen": "froze the registry:", "cluster_unfrozen": "unfroze the registry",
		"image_broken": "lost a part of", "image_withdrawn": "withdrew",
		"advisories_changed": "changed the advisories to",
	}
	// rulingWords are for a ban or an exception in one repository.
	rulingWords = map[string]string{
		"ban_added": "added a ban in", "ban_removed": "lifted a ban in", "exception_added": "added an exception in", "exception_removed": "ended an exception in",
	}
	artifactWords = map[string]string{"signature": "a signature", "sbom": "an SBOM", "attestation": "an attestation"}
)

// Did says what was done, up to the name of what it was done to.
func (l activityLine) Did() string {
	switch {
	case l.Whole:
		return "deleted the repository"
	case l.Kind == events.KindPushed && l.Cached:
		return "fetched"
	case l.Kind == events.KindAttached:
		return "attached " + l.attached() + " to"
	case l.Kind == events.KindExpired && l.Account != "":
		return "had retention delete from"
	case l.Kind == events.KindExpired, l.Kind == events.KindDeleted:
		return "deleted from"
	case l.Kind == events.KindPushed, l.Kind == events.KindRestored:
		return l.Kind
	case l.Repository != "" && rulingWords[l.Action] != "":
		return rulingWords[l.Action]
	case actionWords[l.Action] != "":
		return actionWords[l.Action]
	}
	words := strings.Split(l.Action, "_") // such as account_changed
	return words[len(words)-1] + " the " + strings.Join(words[:len(words)-1], " ")
}

// attached lists what was, in the order in which it came.
func (l activityLine) attached() string {
	var all []string
	for _, t := range slices.Backward(l.Targets) {
		if words := cmp.Or(artifactWords[t.Artifact], "an artifact"); !slices.Contains(all, words) {
			all = append(all, words)
		}
	}
	if len(all) < 2 {
		return strings.Join(all, "")
	}
	return strings.Join(all[:len(all)-1], ", ") + " and " + all[len(all)-1]
}

// Named are the tags and images that the line names, in the order in which they came.
func (l activityLine) Named() []events.Target {
	named := slices.Clone(l.Targets)
	if slices.Reverse(named); l.Brief {
		return named[:min(len(named), briefTargets)]
	}
	return named
}

// Unnamed counts the others.
func (l activityLine) Unnamed() int { return len(l.Targets) - len(l.Named()) }

// Moved are the tags that pointed at another image before.
func (l activityLine) Moved() []events.Target {
	return slices.DeleteFunc(l.Named(), func(t events.Target) bool {
		return t.OldDigest == "" || t.NewDigest == "" || l.Kind == events.KindAttached
	})
}

// Steps are what its button restores. A change that others have followed can be taken back only in the activity of its tag, where
// those are shown too.
func (l activityLine) Steps() []events.Target {
	return slices.DeleteFunc(l.Named(), func(t events.Target) bool { return !t.Restorable || isSuperseded(t) && !l.ofTag })
}

// Button is the word on it.
func (l activityLine) Button() string {
	if slices.ContainsFunc(l.Steps(), isSuperseded) {
		return "Restore"
	}
	return "Undo"
}

func isSuperseded(t events.Target) bool { return t.Tag != "" && t.Current != t.NewDigest }
