package main

import (
	"path/filepath"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/jepsen/history"
)

func TestLackOfSpaceIsJudged(t *testing.T) {
	const evicted = `{"level":"warn","bytes":1,"message":"disks are nearly full: the oldest history was evicted"}`
	for name, test := range map[string]struct {
		filled bool
		status int
		log    string
		want   int
	}{
		"enough space": {filled: true, status: 503},
		"refused":      {filled: true, status: 507, want: 1},
		"evicted":      {filled: true, status: 201, log: evicted, want: 1},
		"other runs":   {status: 507, log: evicted},
	} {
		r := &run{dir: t.TempDir(), verdict: &Verdict{Filled: test.filled}}
		filetest.Write(t, filepath.Join(r.dir, "n1.log"), test.log)
		r.judgeLogs(nil, nil)
		r.judgeSpace([]history.Op{{Status: test.status}})
		if got := r.verdict.Anomalies; len(got) != test.want || test.want > 0 && got[0].Kind != outOfSpace {
			t.Errorf("%s: the anomalies are %v, want %d for space", name, got, test.want)
		}
	}
}
