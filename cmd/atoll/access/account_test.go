package access

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/gateway/api/access"
)

func TestReadPassword(t *testing.T) {
	for text, want := range map[string]access.Secret{
		"secret": "secret", "secret\n": "secret", "secret\r\n": "secret", " two words \n": "two words",
	} {
		if got, err := readPassword(strings.NewReader(text), true); err != nil || got != want {
			t.Errorf("%q is %q (%v)", text, string(got), err)
		}
	}
	for _, text := range []string{"", "\n", "two\nlines\n"} {
		if got, err := readPassword(strings.NewReader(text), true); err == nil {
			t.Errorf("%q is the password %q", text, string(got))
		}
	}
	if got, err := readPassword(iotest.ErrReader(errors.New("nobody wants it")), false); got != "" || err != nil {
		t.Errorf("unwanted: %q (%v)", string(got), err)
	}
	if got, err := readPassword(strings.NewReader(strings.Repeat("x", 1<<20)), true); err != nil || len(got) > maxPasswordInput {
		t.Errorf("a megabyte became %d bytes (%v)", len(got), err)
	}
}

func TestNewestLifetime(t *testing.T) {
	end := time.Date(2030, 1, 2, 3, 4, 5, 0, time.Local)
	for want, secrets := range map[string][]access.AccountSecret{
		"valid until 2030-01-02 03:04:05":            {{}, {Expires: &end}},
		"that never expires (--ttl sets a lifetime)": {{Expires: &end}, {}},
	} {
		if got := newestLifetime(access.Account{Secrets: secrets}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestPrintAnswer(t *testing.T) {
	var out, words bytes.Buffer
	cmd := &cobra.Command{}
	cmd.SetOut(&out)
	cmd.SetErr(&words)
	answer := &access.AccountAnswer{Account: access.Account{Name: "ci", Kind: access.KindRobot}, Secret: "atoll_x", Warnings: []string{"mind the gap"}}
	if err := printAnswer(cmd, "is made", answer); err != nil {
		t.Fatal(err)
	}
	// A pipe gets the secret and nothing else.
	if out.String() != "atoll_x\n" || words.String() != "robot ci is made\nwarning: mind the gap\nits secret, shown only once:\n" {
		t.Errorf("printed\n%s\nand\n%s", out.String(), words.String())
	}
	answer.Secret = ""
	if err := printAnswer(cmd, "is enabled", answer); err != nil || !strings.HasSuffix(out.String(), "robot ci is enabled\nwarning: mind the gap\n") {
		t.Errorf("printed\n%s (%v)", out.String(), err)
	}
}

func TestPrintAccounts(t *testing.T) {
	day := time.Date(2026, 1, 2, 15, 4, 5, 0, time.Local)
	var out bytes.Buffer
	err := printAccounts(&out, access.KindRobot, []access.Account{
		{Name: "alice", Groups: []string{"a", "b"}, Created: day, Description: "Alice \x1b[31m"},
		{Name: "ci", Disabled: true, Created: day, Secrets: []access.AccountSecret{
			{ID: "1111"}, {ID: "2222", Expires: &day}, {ID: "3333", Expires: &day, Expired: true},
		}, Rules: []access.AccountRule{{Rights: []string{"pull", "delete"}, Repositories: []string{"a/*", "b"}}, {Rights: []string{"push"}, Repositories: []string{"c"}}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	want := `NAME   STATE     GROUPS  CREATED     SECRETS                                                   OWN RIGHTS DESCRIPTION
alice  enabled   a,b     2026-01-02  -                                                         - Alice [31m
ci     disabled  -       2026-01-02  1111, 2222 (until 2026-01-02 15:04:05), 3333 (expired)  pull, delete in a/*, b; push in c
`
	if trimmed(out.String()) != trimmed(want) {
		t.Errorf("printed\n%s\nwant\n%s", out.String(), want)
	}
}

// trimmed makes runs of spaces one.
func trimmed(table string) (out string) {
	for line := range strings.Lines(table) {
		out += strings.Join(strings.Fields(line), " ") + "\n"
	}
	return out
}
