package web

import (
	"encoding/json"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/cluster"
)

func TestStatusInWords(t *testing.T) {
	const three = `"nodes":[{"leader":true,"state":"active"},{"state":"active"},{"state":"`
	for _, test := range []struct{ status, sentence, atRisk string }{
		{`{"condition":"ok","nodes":[{"leader":true}],"blobs":{"whole":7}}`, "Healthy: the node is up and all images are whole.", "none of 7"},
		{`{"condition":"ok",` + three + `active"}]}`, "Healthy: all 3 nodes are up and all images are whole.", "none of 0"},
		{`{"condition":"ok",` + three + `unreachable"}]}`, "In maintenance: 1 of 3 nodes away as planned. All images can be pulled and pushed.", "none of 0"},
		{
			`{"condition":"degraded",` + three + `down"}],"blobs":{"whole":7,"degraded":3}}`,
			"Degraded: 1 of 3 nodes away. All images can still be pulled and pushed.", "3 of 10",
		},
		{
			`{"condition":"degraded","summary":"pushes work",` + three + `unreachable"}],"blobs":{"age_ms":-1}}`,
			"Degraded: pushes work.", "being counted",
		},
		{`{"condition":"degraded",` + three + `active"}]}`, "Degraded: all images can be pulled and pushed, but something needs attention.", "none of 0"},
		{`{"condition":"losing","summary":"so it is","blobs":{"degraded":3,"lost":1}}`, "Data is lost: so it is.", "1 lost, 3 degraded"},
		{`{"condition":"read-only","summary":"so it is"}`, "Read-only: so it is.", "none of 0"},
		{`{"condition":"unavailable","summary":"so it is","blobs":{"lost":10,"out_of_reach":10}}`, "Unavailable: so it is.", "10 out of reach"},
		{`{"condition":"partly-available","summary":"so it is","blobs":{"lost":2,"out_of_reach":2}}`, "Partly available: so it is.", "2 out of reach"},
		{
			`{"condition":"needs-rescue","summary":"so it is"}`,
			"Acknowledged writes are missing, and have to be rescued from a node. Otherwise, so it is.", "none of 0",
		},
	} {
		var answer cluster.Status
		if err := json.Unmarshal([]byte(test.status), &answer); err != nil {
			t.Fatal(err)
		}
		s := statusOf(answer)
		if s.Sentence() != test.sentence || s.AtRisk() != test.atRisk {
			t.Errorf("%s:\n%s %s\nwant\n%s %s", test.status, s.Sentence(), s.AtRisk(), test.sentence, test.atRisk)
		}
	}
}
