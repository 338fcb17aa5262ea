package main

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// The commands have the ways that people try first: no argument is help, a wrong one is
// told with the nearest right one, and a password is never an argument.
func TestAccessCommandsHelp(t *testing.T) {
	for _, test := range []struct {
		args []string
		says string
	}{
		{[]string{"user"}, "passwd"},
		{[]string{"user", "ad"}, `did you mean "add"?`},
		{[]string{"robot", "rotat", "ci"}, `did you mean "rotate"?`},
		{[]string{"statsu", "--json"}, `unknown command "statsu": did you mean "status"?`},
		{[]string{"robot", "rotat", "ci", "--keep", "0"}, `unknown robot command "rotat": did you mean "rotate"?`},
		{[]string{"robot", "rotate", "ci", "--kep", "0"}, `unknown flag "--kep": did you mean "--keep"?`},
		{[]string{"upgrade", "chek", "--wait", "1m"}, `unknown upgrade command "chek": did you mean "check"?`},
		{[]string{"policy", "chek"}, `did you mean "check"?`},
		{[]string{"user", "add", "alice", "hunter22"}, "wrong number of arguments (2): use atoll user add NAME"},
		{[]string{"robot", "revoke", "ci"}, "atoll robot revoke NAME SECRET-ID"},
		{[]string{"policy", "show", "hunter22"}, "atoll policy show"},
		{[]string{"node", "token", "revok", "x"}, "has create, list, revoke"},
		{[]string{"user", "add", "alice", "--data", "/nonexistent"}, "folder /nonexistent does not exist"},
		{[]string{"policy", "set", "/nonexistent"}, "read policy"},
		{[]string{"robot", "create", "ci", "--ttl", "soon"}, "90d"},
	} {
		var out bytes.Buffer
		err := run(t.Context(), test.args, &out, &out)
		if text := out.String() + fmt.Sprint(err); !strings.Contains(text, test.says) {
			t.Errorf("atoll %s says %s, want %q", strings.Join(test.args, " "), text, test.says)
		} else if strings.Contains(text, "hunter22") {
			t.Errorf("atoll %s repeats what may be a password: %s", strings.Join(test.args, " "), text)
		}
	}
}
