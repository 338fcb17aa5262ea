package main

import (
	"strings"
	"testing"
)

func TestTokenCommandFaults(t *testing.T) {
	for _, test := range []struct {
		args []string
		want string
	}{
		{[]string{"node", "token", "create", "--data", t.TempDir()}, "is not a data folder"},
		{[]string{"node", "token", "create", "--ttl", "never"}, "never"},
		{[]string{"node", "token", "revoke"}, "atoll node token revoke ID"},
		{[]string{"cluster", "ca", "rotate", "--data", "/nowhere"}, "/nowhere"},
		{[]string{"serve", "--name=n1", "--data=" + t.TempDir(), "--registry-plain-http", "--join=n2:5100", "--token=atoll1.secret-part"}, "the join token is incomplete"},
		{[]string{"serve", "--name=n1", "--data=" + t.TempDir(), "--registry-plain-http", "--token-file=/nowhere"}, "no address given: a join token needs"},
		{[]string{"serve", "--name=n1", "--data=" + t.TempDir(), "--registry-plain-http", "--join=n2:5100", "--token-file=/nowhere"}, "token-file: open /nowhere"},
		{[]string{"serve", "--name=n1", "--data=" + t.TempDir(), "--registry-plain-http", "--cluster-ca=x"}, "cluster.key: no file given"},
	} {
		_, err := runCommand(t, test.args...)
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%v: error is %v, want it to say %q", test.args, err, test.want)
		}
		if err != nil && strings.Contains(err.Error(), "secret-part") {
			t.Errorf("%v: the error quotes the token: %v", test.args, err)
		}
	}
}
