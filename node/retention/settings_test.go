package retention

import (
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/node/nodetest/storetest"
	"github.com/atollregistry/atoll/proto"
)

func TestOnlyTimesThatDeleteQuestionMinutes(t *testing.T) {
	t.Parallel()
	k := New(storetest.Open(t).Store, zerolog.Nop())
	for name, deletes := range map[string]bool{
		"collect.grace": true, "collect.untagged": true, "collect.events": true, "collect.interval": false,
		"retention.history": true, "retention.trail": true, "retention.notice": true,
	} {
		s, want := &proto.Settings{}, ""
		if deletes {
			want = name + " is 6m, and m stands for minutes: if you mean months, write 180d"
		}
		err := k.Edit(s, name, "6m")
		if got := k.WarningIn(s, name); err != nil || got != want {
			t.Errorf("%s: %q, %v; want %q", name, got, err, want)
		}
	}
}

func TestValuesOfSettings(t *testing.T) {
	t.Parallel()
	r := storetest.Open(t)
	k := New(r.Store, zerolog.Nop())
	for _, test := range []struct{ name, text, want, refusal string }{
		{name: "projects.public", text: "FALSE", want: "false"},
		{name: "retention.paused", text: "Yes", want: "true"},
		{name: "retention.history", text: "500ms", want: "500ms"},
		{name: "retention.history", text: "0", want: "0s"},
		{name: "projects.max-tags", text: "5,ci=20,big=0", want: "5,big=0,ci=20"},
		{name: "projects.max-tags", text: "many", refusal: "is not a number"},
		{name: "projects.max-tags", text: "9999999999", refusal: "below 2 billion"},
		{name: "projects.max-tags", text: "ci=5", refusal: "begin with the limit for all projects"},
		{name: "projects.max-tags", text: "5,ci", refusal: "is not a project with its limit"},
		{name: "projects.max-tags", text: "5,a/b=1", refusal: "is not a project with its limit"},
		{name: "projects.max-tags", text: "5,ci=1,ci=2", refusal: "project ci has two limits"},
	} {
		got, err := k.Set(t.Context(), test.name, test.text)
		if test.refusal != "" {
			if err == nil || !strings.Contains(err.Error(), test.refusal) {
				t.Errorf("%s %s: %v, want %q", test.name, test.text, err, test.refusal)
			}
		} else if err != nil || got.Value != test.want || got.Warning != "" {
			t.Errorf("%s %s: %+v, %v; want %q", test.name, test.text, got, err, test.want)
		}
	}
}
