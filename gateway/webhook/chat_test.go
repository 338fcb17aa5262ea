package webhook

import (
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

func TestChatGetsALineForEachTag(t *testing.T) {
	f := open(t)
	chat := f.add(&proto.Webhook{Name: "team", Format: metadata.WebhookFormatChat})
	f.lead()
	f.push("shop/web")
	f.push("shop/web", "v1")
	var message map[string]string
	f.must(json.Unmarshal(chat.answer(http.StatusOK).body, &message))
	if len(message) != 1 || !strings.HasSuffix(message["text"], " pushed `registry.example.net:5000/shop/web:v1`") {
		t.Errorf("the chat gets %q", message)
	}
}

func TestWhatUsersWroteStaysTextInAChat(t *testing.T) {
	const wild = "`@all <!channel>\n@here [click](https://evil.example)"
	change := &proto.Change{
		Account: wild, Subject: wild, Repository: wild, Tag: wild, Ruling: &proto.Ruling{Reason: wild}, Action: proto.ChangeAction_CHANGE_ACTION_BAN_ADDED,
	}
	for _, action := range slices.Concat(actions, []string{actionTest, actionDropped}) {
		text := event{Change: change, action: action, registry: "https://" + wild, problems: []string{wild}}.sentence()
		outsideCode := regexp.MustCompile("`[^`\n]*`").ReplaceAllString(text, "")
		if regexp.MustCompile(`@\w|[<>]`).MatchString(text) || strings.ContainsAny(outsideCode, "`[@") {
			t.Errorf("%s: %q", action, text)
		}
	}
}

func TestProblemsAreToldOnceAndSoIsTheirEnd(t *testing.T) {
	var news problemNews
	for i, look := range []struct {
		problems string
		isNews   bool
	}{
		{"", false},
		{"node n2 is slow", false},
		{"", false},
		{"", false},
		{"node n2 was last seen 10s ago", false},
		{"node n2 was last seen 40s ago", true},
		{"node n2 was last seen 1m10s ago;node n3 was last seen 5s ago", false},
		{"node n2 was last seen 1m40s ago;node n3 was last seen 35s ago", true},
		{"node n3 was last seen 1m5s ago", false},
		{"node n3 was last seen 1m35s ago", true},
		{"node n2 was last seen 9s ago;node n3 was last seen 2m5s ago", false},
		{"node n2 was last seen 39s ago;node n3 was last seen 2m35s ago", true},
		{"", false},
		{"", true},
		{"", false},
		{"node n2 was last seen 10s ago", false},
		{"node n2 was last seen 40s ago", true},
	} {
		lasting, isNews := news.notice(strings.FieldsFunc(look.problems, func(r rune) bool { return r == ';' }))
		if isNews != look.isNews {
			t.Fatalf("look %d with %q: want news %v", i, look.problems, look.isNews)
		}
		if look.isNews {
			news.told = lasting
		}
	}
}
