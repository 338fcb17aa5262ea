package health

import (
	"testing"

	atoll "github.com/atollregistry/atoll/proto"
)

// Each letter is what one other node has found on a path to n0: it works, it fails, or it has never worked.
func TestJudgeClients(t *testing.T) {
	for name, test := range map[string]struct {
		port, address              string
		moved, unserved, confirmed bool
	}{
		"all get through":                   {port: "www"},
		"nobody ever has":                   {port: "nnn"},
		"all fail":                          {port: "ffn", address: "fff", unserved: true, confirmed: true},
		"one node's word is told":           {port: "fnn", unserved: true},
		"one that gets through is proof":    {port: "ffw"},
		"so is another path to the node":    {port: "fff", address: "w"},
		"but not an address that has moved": {port: "fff", address: "w", moved: true, unserved: true, confirmed: true},
		"one address is not all of a node":  {port: "www", address: "fff"},
	} {
		var members []member
		for _, id := range []string{"n0", "n1", "n2", "n3"} {
			members = append(members, member{id: id, name: id, voter: true, links: &atoll.Links{ClientPaths: &atoll.ClientPaths{}}})
		}
		for kind, letters := range map[atoll.ClientPath_Kind]string{atoll.ClientPath_KIND_PORT: test.port, atoll.ClientPath_KIND_ADDRESS: test.address} {
			for i, letter := range letters {
				result := &atoll.PathResult{NodeId: "n0", Kind: kind, Url: "https://10.0.0.11:443", Works: letter == 'w'}
				if letter == 'f' {
					result.Fault = "no answer"
				}
				report := members[i+1].links.ClientPaths
				report.Tried = append(report.Tried, result)
			}
		}
		if !test.moved {
			members[0].links.ClientPaths.Own = []*atoll.ClientPath{{Url: "https://10.0.0.11:443"}}
		}
		v := judge(members)["n0"]
		unserved := v.clients.unserved() != ""
		if unserved != test.unserved || unserved && v.clients.isConfirmed() != test.confirmed || v.setAside {
			t.Errorf("%s: %+v", name, v)
		}
		if fails := v.clients.addresses["10.0.0.11"].fails(); fails != (test.address == "fff") {
			t.Errorf("%s: the address fails: %t", name, fails)
		}
	}
}
