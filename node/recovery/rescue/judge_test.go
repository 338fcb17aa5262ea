package rescue

import (
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

type changes = []*proto.Change

const (
	first, second, third = "sha256:1", "sha256:2", "sha256:3"

	manifestPushed    = proto.ChangeAction_CHANGE_ACTION_MANIFEST_PUSHED
	manifestDeleted   = proto.ChangeAction_CHANGE_ACTION_MANIFEST_DELETED
	manifestExpired   = proto.ChangeAction_CHANGE_ACTION_MANIFEST_EXPIRED
	historyDropped    = proto.ChangeAction_CHANGE_ACTION_HISTORY_DROPPED
	repositoryDeleted = proto.ChangeAction_CHANGE_ACTION_REPOSITORY_DELETED
)

// moved is a change of app:v1. Without to it is a deletion.
func moved(from, to string) *proto.Change {
	change := &proto.Change{Action: proto.ChangeAction_CHANGE_ACTION_TAG_MOVED, Repository: "app", Tag: "v1", OldDigest: from, NewDigest: to}
	if to == "" {
		change.Action = proto.ChangeAction_CHANGE_ACTION_TAG_DELETED
	}
	return change
}

func inApp(action proto.ChangeAction, digest string) *proto.Change {
	if action == manifestPushed {
		return &proto.Change{Action: action, Repository: "app", NewDigest: digest}
	}
	return &proto.Change{Action: action, Repository: "app", OldDigest: digest}
}

func byRetention(change *proto.Change) *proto.Change {
	change.Cause = proto.ChangeCause_CHANGE_CAUSE_RETENTION
	return change
}

// In the old state app:v1 points at second.
func TestWhatBecomesOfATag(t *testing.T) {
	const set, notLost = "", "not lost"
	for what, c := range map[string]struct {
		fork
		current   string
		pushedAt  int64
		immutable bool
		want      string
	}{
		"new":                           {fork: fork{lost: changes{moved("", second)}}, want: set},
		"new and immutable":             {fork: fork{lost: changes{moved("", second)}}, immutable: true, want: set},
		"moved":                         {fork: fork{lost: changes{moved(first, second)}}, current: first, want: set},
		"moved twice":                   {fork: fork{lost: changes{moved(first, third), moved(third, second)}}, current: first, want: set},
		"deleted and pushed again":      {fork: fork{lost: changes{moved(first, ""), moved("", second)}}, current: first, want: set},
		"moved, and immutable since":    {fork: fork{lost: changes{moved(first, second)}}, current: first, immutable: true, want: "the tag is immutable"},
		"moved, and pushed as it was":   {fork: fork{lost: changes{moved(first, second)}}, current: first, pushedAt: 1, want: objectionMoved},
		"moved in both":                 {fork: fork{lost: changes{moved(first, second)}, since: changes{moved(first, third)}}, current: third, want: objectionMoved},
		"moved, and there and back":     {fork: fork{lost: changes{moved(first, second)}, since: changes{moved(first, third), moved(third, first)}}, current: first, want: objectionMoved},
		"moved, and deleted since":      {fork: fork{lost: changes{moved(first, second)}, since: changes{moved(first, "")}}, want: "the tag was deleted since"},
		"moved, and taken by retention": {fork: fork{lost: changes{moved(first, second)}, since: changes{byRetention(moved(first, ""))}}, want: set},
		"only moved since":              {fork: fork{since: changes{moved(second, third)}}, current: third, want: notLost},
		"only deleted since":            {fork: fork{since: changes{moved(second, "")}}, want: notLost},
		"only taken by retention":       {fork: fork{since: changes{byRetention(moved(second, ""))}}, want: notLost},
		"from a backup":                 {want: set},
		"differs without a record":      {current: third, want: "the tag may have been pushed since"},
		"moved since without a record":  {fork: fork{lost: changes{moved(first, second)}}, current: third, want: "the tag may have been pushed since"},
		"moved, record too short":       {fork: fork{lost: changes{moved(first, second)}, uncertain: true}, current: first, want: "the tag may have been pushed since"},
	} {
		j, got := newJudge(c.fork), notLost
		if j.isLost(name{"app", "v1"}) {
			got = j.objection(metadata.Lacking{Repository: "app", Tag: "v1", Digest: second, Current: c.current, CurrentUnixMs: c.pushedAt}, c.immutable)
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", what, got, c.want)
		}
	}
}

// The old state has app@first, and the cluster lacks it. One that is neither lost nor deleted comes back only for a lost tag or index.
func TestWhatBecomesOfAManifest(t *testing.T) {
	aged := inApp(historyDropped, first)
	aged.Subject = "age"
	push := changes{inApp(manifestPushed, first)}
	for what, c := range map[string]struct {
		fork
		lost, deleted bool
	}{
		"pushed":                    {fork{lost: push}, true, false},
		"from a backup":             {fork{}, true, false},
		"deleted since":             {fork{since: changes{inApp(manifestDeleted, first)}}, false, true},
		"another one deleted since": {fork{lost: push, since: changes{inApp(manifestDeleted, second)}}, true, false},
		"pushed in both, deleted":   {fork{lost: push, since: changes{push[0], inApp(manifestDeleted, first)}}, true, true},
		"repository deleted since":  {fork{lost: push, since: changes{inApp(repositoryDeleted, "")}}, true, true},
		"expired since":             {fork{since: changes{inApp(manifestExpired, first), aged}}, false, false},
		"taken by retention":        {fork{since: changes{byRetention(inApp(manifestDeleted, first))}}, false, false},
		"expired, then for ever":    {fork{since: changes{inApp(manifestExpired, first), inApp(historyDropped, first)}}, false, true},
	} {
		j, n := newJudge(c.fork), name{"app", first}
		if j.isLost(n) != c.lost || j.isDeleted(n) != c.deleted {
			t.Errorf("%s: lost is %t and deleted %t, want %t and %t", what, j.isLost(n), j.isDeleted(n), c.lost, c.deleted)
		}
	}
}

func TestSpareTag(t *testing.T) {
	digest := "sha256:" + strings.Repeat("ab", 32)
	if got := spareTag("v1", digest); got != "rescued-v1-abababababab" {
		t.Errorf("got %q", got)
	}
	if got := spareTag(strings.Repeat("x", 128), digest); !reference.ValidTag(got) || !strings.HasSuffix(got, "-abababababab") {
		t.Errorf("for the longest tag: got %q", got)
	}
}

func TestNotRepeated(t *testing.T) {
	withRepository := func(change *proto.Change) *proto.Change {
		change.Cause = proto.ChangeCause_CHANGE_CAUSE_REPOSITORY
		return change
	}
	account := &proto.Change{Action: proto.ChangeAction_CHANGE_ACTION_ACCOUNT_DELETED, Subject: "ci", Account: "user:ann"}
	collected := &proto.Change{Action: proto.ChangeAction_CHANGE_ACTION_COLLECTED}
	for what, c := range map[string]struct {
		lost changes
		want []string
	}{
		"pushes":            {changes{inApp(proto.ChangeAction_CHANGE_ACTION_REPOSITORY_CREATED, ""), inApp(manifestPushed, first), moved("", first)}, nil},
		"rules' work":       {changes{byRetention(moved(first, "")), inApp(manifestExpired, first), collected}, nil},
		"people's":          {changes{account, moved(first, ""), inApp(manifestDeleted, first)}, []string{"account deleted: ci, by user:ann", "tag deleted: app:v1", "manifest deleted: app@sha256:1"}},
		"an undone removal": {changes{moved(first, ""), moved("", second)}, nil},
		"a repository":      {changes{withRepository(moved(first, "")), withRepository(inApp(repositoryDeleted, ""))}, []string{"repository deleted: app"}},
	} {
		var got []string
		for _, change := range notRepeated(c.lost) {
			got = append(got, describe(change)[len("2006-01-02 15:04:05 "):])
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", what, got, c.want)
		}
	}
}
