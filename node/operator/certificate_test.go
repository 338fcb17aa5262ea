package operator

import (
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/cluster/addresses"
	atoll "github.com/atollregistry/atoll/proto"
)

// TestRegistryCertificateIsJudged: an operator who asks how the cluster is sees that
// clients soon can't connect, and why.
func TestRegistryCertificateIsJudged(t *testing.T) {
	failed := &atoll.RegistryCertificate{Directory: "https://ca.example/dir", Failures: 3, Problem: "connection refused"}
	for _, test := range []struct {
		name    string
		expires time.Time
		record  *atoll.RegistryCertificate
		want    []string
	}{
		{"good", time.Now().Add(30 * 24 * time.Hour), &atoll.RegistryCertificate{}, nil},
		{"good, no record", time.Now().Add(30 * 24 * time.Hour), nil, nil},
		{"an attempt is under way", time.Now().Add(30 * 24 * time.Hour), &atoll.RegistryCertificate{Failures: 1}, nil},
		{"almost over", time.Now().Add(time.Hour), nil, []string{"expires on"}},
		{"over, which is told where clients fail", time.Now().Add(-time.Hour), nil, nil},
		{"none to be had", time.Time{}, failed, []string{"the last 3 attempts to get a certificate from https://ca.example/dir failed"}},
		{"no new one to be had", time.Now().Add(20 * 24 * time.Hour), failed, []string{"connection refused"}},
	} {
		status := &assessment{Health: cluster.HealthOK}
		status.judgeRegistryCertificate(test.expires, 90*24*time.Hour, test.record)
		if len(status.Problems) != len(test.want) {
			t.Errorf("%s: %q", test.name, status.Problems)
			continue
		}
		if (status.Health == cluster.HealthOK) != (len(test.want) == 0) {
			t.Errorf("%s: the health is %s", test.name, status.Health)
		}
		for i, want := range test.want {
			if !strings.Contains(status.Problems[i], want) {
				t.Errorf("%s: %q, want %q", test.name, status.Problems[i], want)
			}
		}
	}
}

func TestNoticeFollowsTheLifetime(t *testing.T) {
	const day = 24 * time.Hour
	for _, test := range []struct {
		lifetime, left  time.Duration
		notes, problems int
	}{
		{lifetime: 6 * day, left: 2 * day}, {lifetime: 6 * day, left: 23 * time.Hour, problems: 1},
		{lifetime: 45 * day, left: 13 * day}, {lifetime: 45 * day, left: 7 * day, notes: 1}, {lifetime: 45 * day, left: 2 * day, problems: 1},
		{lifetime: 800 * day, left: 31 * day}, {lifetime: 800 * day, left: 29 * day, notes: 1},
	} {
		var s assessment
		s.judgeRegistryCertificate(time.Now().Add(test.left), test.lifetime, nil)
		if len(s.Notes) != test.notes || len(s.Problems) != test.problems {
			t.Errorf("%s of %s are left: notes %q, problems %q", test.left, test.lifetime, s.Notes, s.Problems)
		}
	}
}

func TestDeadAddressesAreConcluded(t *testing.T) {
	working, dead := addresses.FloatingAddress{Address: "10.0.0.11"}, addresses.FloatingAddress{Address: "10.0.0.12", Unserved: true}
	beyondBrokenLink := addresses.FloatingAddress{Address: "10.0.0.13", Node: "n2", Unserved: true}
	for want, floating := range map[string][]addresses.FloatingAddress{
		conditionPartial: {working, dead}, conditionUnavailable: {dead}, "degraded": {beyondBrokenLink},
	} {
		s := assessment{
			Node: "n1", Nodes: []assessedNode{{ID: "n1"}, {ID: "n2", State: cluster.StateUnreachable, runs: true}},
			Condition: "degraded", Works: &cluster.Works{Tags: true}, Addresses: floating,
		}
		if s.concludeClients(); s.Condition != want || s.Works.Tags == (want == conditionUnavailable) {
			t.Errorf("%s with %+v, want %s", s.Condition, s.Works, want)
		}
	}
}
