package identity

import (
	"slices"
	"strings"
	"testing"

	pb "google.golang.org/protobuf/proto"

	atoll "github.com/atollregistry/atoll/proto"
)

// A change of the authority as any leader would take it on, step by step: each step
// waits for the nodes that it needs, and follows from the record alone.
func TestNextAuthority(t *testing.T) {
	oldOne := &atoll.AuthorityCertificate{Der: []byte("old"), Key: []byte("old key"), CreatedUnixMs: 1}
	newOne := &atoll.AuthorityCertificate{Der: []byte("new"), Key: []byte("new key"), CreatedUnixMs: 2}
	former := &atoll.AuthorityCertificate{Der: []byte("old"), CreatedUnixMs: 1}
	byOld, byNew := HashOfDER(oldOne.Der), HashOfDER(newOne.Der)
	record := func(revision uint64, certificates ...*atoll.AuthorityCertificate) *atoll.ClusterAuthority {
		return &atoll.ClusterAuthority{Revision: revision, Certificates: certificates}
	}
	has := func(name string, revision uint64, issuer AuthorityHash) Holding {
		return Holding{Name: name, Known: true, Revision: revision, Issuer: issuer[:]}
	}
	silent, down := Holding{Name: "silent"}, Holding{Name: "down", Down: true}
	for _, test := range []struct {
		name    string
		record  *atoll.ClusterAuthority
		nodes   []Holding
		next    []*atoll.AuthorityCertificate
		waiting string
	}{
		{"files", record(0), []Holding{silent}, nil, ""},
		{"settled", record(1, oldOne), []Holding{silent, has("n1", 1, byOld)}, nil, ""},
		{"spreading", record(2, oldOne, newOne), []Holding{has("n1", 2, byOld), has("n2", 1, byOld)}, nil, "node n2 has not received the change yet"},
		{"spreading, one silent", record(2, oldOne, newOne), []Holding{has("n1", 2, byOld), silent}, nil, "node silent has not answered"},
		{"spread", record(2, oldOne, newOne), []Holding{has("n1", 2, byOld), has("n2", 3, byOld), down}, []*atoll.AuthorityCertificate{newOne, former}, ""},
		{"renewing", record(3, newOne, former), []Holding{has("n1", 3, byNew), has("n2", 3, byOld)}, nil, "node n2 has no certificate from the new CA yet"},
		{"renewing, one has not heard", record(3, newOne, former), []Holding{has("n1", 2, byOld)}, nil, "node n1 has not received the change yet"},
		{"renewed", record(3, newOne, former), []Holding{has("n1", 3, byNew), has("n2", 4, byNew), down}, []*atoll.AuthorityCertificate{newOne}, ""},
	} {
		next, waiting := NextAuthority(test.record, test.nodes)
		same := func(a, b *atoll.AuthorityCertificate) bool { return pb.Equal(a, b) }
		if !slices.EqualFunc(next, test.next, same) || strings.Join(waiting, ", ") != test.waiting {
			t.Errorf("%s: next is of %d certificates, waiting for %q", test.name, len(next), waiting)
		}
	}
}
