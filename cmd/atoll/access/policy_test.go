package access

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api/access"
)

func TestPrintPolicyChange(t *testing.T) {
	diff := "- a may pull in b\n"
	for _, test := range []struct {
		change access.PolicyChange
		dryRun bool
		want   string
	}{
		{access.PolicyChange{Revision: 3, Changed: true, Diff: diff, Warnings: []string{"mind"}}, false, diff + "warning: mind\nthe policy is at revision 3\n"},
		{access.PolicyChange{Revision: 3, Changed: true}, false, "the policy is at revision 3, with the same meaning as before\n"},
		{access.PolicyChange{Revision: 2}, false, "this is the current policy already, at revision 2\n"},
		{access.PolicyChange{Revision: 2, Diff: diff}, true, diff + "dry run: nothing was changed\n"},
		{access.PolicyChange{Revision: 2}, true, "dry run: it means the same as the current policy\n"},
	} {
		var out bytes.Buffer
		if err := printPolicyChange(&out, &test.change, test.dryRun); err != nil || out.String() != test.want {
			t.Errorf("%+v printed\n%s (%v), want\n%s", test.change, out.String(), err, test.want)
		}
	}
}

func TestPrintPolicyCheck(t *testing.T) {
	for _, test := range []struct {
		check access.PolicyCheck
		want  string
	}{
		{access.PolicyCheck{
			Subject: "robot:ci", Repository: "app", Account: "enabled", Groups: []string{"a"}, Rights: "nothing", Tag: "v1", Kept: true, Warnings: []string{"mind"},
		}, `robot:ci, in the group a, may do in app: nothing
warning: mind
the tag v1 is immutable: it can be pushed once, and not deleted
no rule applies, and there are no permissions without a rule
`},
		{access.PolicyCheck{
			Subject: "user:alice", Repository: "app", Account: "disabled", Groups: []string{"a"}, Rights: "pull",
			Grants: []access.PolicyGrant{{Rule: 2, Subject: "group:a", Repositories: "**", Rights: "pull"}, {Subject: "robot:ci", Repositories: "app", Rights: "pull"}},
		}, `user:alice, in the group a, may do in app: pull
but the account is disabled: 'atoll user enable alice'
RULE SUBJECT REPOSITORIES GIVES
2 group:a ** pull
own robot:ci app pull
`},
		{access.PolicyCheck{Subject: "robot:x", Repository: "app", Rights: "nothing"}, `robot:x, who has no account, may do in app: nothing
no rule applies, and there are no permissions without a rule
`},
		{access.PolicyCheck{Subject: "user:ci", Namesake: "robot:ci", Repository: "app", Rights: "nothing"}, `user:ci may do in app: nothing
no rule applies, and there are no permissions without a rule
`},
		{access.PolicyCheck{Subject: "anonymous", Repository: "app", Rights: "nothing"}, `anonymous may do in app: nothing
no rule applies, and there are no permissions without a rule
`},
	} {
		var out bytes.Buffer
		if err := printPolicyCheck(&out, &test.check); err != nil || trimmed(out.String()) != trimmed(test.want) {
			t.Errorf("%+v printed\n%s (%v), want\n%s", test.check, out.String(), err, test.want)
		}
	}
}

// A policy is read as it was meant, or refused with the line.
func TestReadPolicyForms(t *testing.T) {
	const text = "rules: []\n# none\n"
	for name, content := range map[string]string{
		"as it is": text, "byte-order mark": "\ufeff" + text, "line ends of Windows": strings.ReplaceAll(text, "\n", "\r\n"),
		"UTF-16": "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00",
	} {
		if got, err := cli.ReadText(strings.NewReader(content), "policy", "-", maxPolicyInput); got != text || err != nil {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	const latin1 = "rules: []\n# B\xfcro\n"
	_, err := cli.ReadText(strings.NewReader(latin1), "policy", "-", maxPolicyInput)
	if !strings.Contains(fmt.Sprint(err), "line 2 is not UTF-8") {
		t.Errorf("Latin-1: %v", err)
	}
	if got, err := cli.ReadOptional(strings.NewReader(latin1), "--ca", "-", 100); err != nil || !utf8.ValidString(got) {
		t.Errorf("certificates with a description in Latin-1 can't be sent: %q, %v", got, err)
	}
}
