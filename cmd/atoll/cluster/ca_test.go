package cluster

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/api/cluster"
)

func TestPrintAuthority(t *testing.T) {
	expires := time.Date(2027, 2, 19, 11, 24, 36, 0, time.Local)
	status := &cluster.AuthorityStatus{
		State: "renewing", Revision: 3, Waiting: []string{"node n2 has no certificate from the new CA yet"},
		Authorities: []cluster.AuthorityInfo{
			{Fingerprint: strings.Repeat("ab", 32), Signs: true, Created: expires, Expires: expires},
			{Fingerprint: strings.Repeat("cd", 32), Created: expires, Expires: expires},
		},
		Nodes: []cluster.HoldingInfo{
			{Node: "n1", Issuer: strings.Repeat("ab", 32), Expires: &expires},
			{Node: "n2", Issuer: strings.Repeat("cd", 32), Expires: &expires},
			{Node: "n3", Down: true},
		},
	}
	var out bytes.Buffer
	if err := printAuthority(&out, status); err != nil {
		t.Fatal(err)
	}
	want := `state renewing, revision 3
waiting: node n2 has no certificate from the new CA yet

AUTHORITY         SIGNS  CREATED              EXPIRES
abababababababab  yes    2027-02-19 11:24:36  2027-02-19 11:24:36
cdcdcdcdcdcdcdcd  no     2027-02-19 11:24:36  2027-02-19 11:24:36

NODE  CERTIFICATE BY    EXPIRES
n1    abababababababab  2027-02-19 11:24:36
n2    cdcdcdcdcdcdcdcd  2027-02-19 11:24:36
n3                      unknown, node is down and skipped
`
	if out.String() != want {
		t.Errorf("printed:\n%swant:\n%s", &out, want)
	}
}
