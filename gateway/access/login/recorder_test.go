package login

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// lastRecord keeps one record, and counts the writes.
type lastRecord struct {
	Records
	now    time.Time
	last   *proto.LoginRecord
	writes int
}

func (r *lastRecord) PutLogin(_ context.Context, login *proto.LoginRecord) error {
	login.RecordedUnixMs = r.now.UnixMilli()
	r.last = login
	r.writes++
	return nil
}

func (r *lastRecord) LocalLastLogin(string) (*proto.LoginRecord, error) {
	if r.last == nil {
		return nil, metadata.ErrLoginUnknown
	}
	return r.last, nil
}

func inGroups(count int) Identity {
	who := Identity{Subject: policy.Subject{Kind: policy.User, Name: "sso:ann"}, Method: MethodIssuer, Presented: true}
	for i := range count {
		who.Subject.Groups = append(who.Subject.Groups, fmt.Sprint("sso:group-", i))
	}
	return who
}

// ruleForEach returns a policy with one rule for each group.
func ruleForEach(groups ...string) func() *policy.Compiled {
	p := &proto.Policy{}
	for _, group := range groups {
		p.Rules = append(p.Rules, &proto.PolicyRule{Repositories: []string{"a"}, Subjects: []string{"group:" + group}, Rights: []string{"pull"}})
	}
	return func() *policy.Compiled { return policy.Compile(p) }
}

func TestRecorderWritesSeldom(t *testing.T) {
	records := &lastRecord{now: time.Now()}
	r := NewRecorder(records, ruleForEach("sso:group-150"), zerolog.Nop(), func() time.Time { return records.now })
	many, reversed := inGroups(200), inGroups(200)
	slices.Reverse(reversed.Subject.Groups)
	for _, c := range []struct {
		name        string
		who         Identity
		after, life time.Duration
		stale       bool
		writes      int
		listed      int // -1 for a reference to the record
	}{
		{name: "no quorum, and no record yet", who: many, stale: true, listed: 1},
		{name: "the first", who: many, writes: 1, listed: -1},
		{name: "another order", who: reversed, writes: 1, listed: -1},
		{name: "no quorum later", who: many, after: 2 * recordPause, stale: true, writes: 1, listed: -1},
		{name: "later", who: many, writes: 2, listed: -1},
		{name: "a token that outlives the record", who: many, life: RecordLife, writes: 3, listed: -1},
		{name: "few groups", who: inGroups(3), writes: 4, listed: 3},
	} {
		records.now = records.now.Add(c.after)
		var claims Claims
		err := r.IntoToken(t.Context(), &claims, c.who, c.life, c.stale)
		listed := len(claims.Groups)
		if claims.Login != "" {
			listed--
			if ends := time.UnixMilli(records.last.GetExpiresUnixMs()); claims.Login != records.last.GetId() || ends.Before(records.now.Add(c.life+outlivedFor)) {
				t.Errorf("%s: the token names %s, and the record %s ends at %s", c.name, claims.Login, records.last.GetId(), ends)
			}
		}
		if err != nil || listed != c.listed || records.writes != c.writes {
			t.Errorf("%s: %d groups listed, %d writes, %v", c.name, listed, records.writes, err)
		}
	}
}

func TestRecorderRefusesRatherThanDrops(t *testing.T) {
	who := inGroups(metadata.MaxGroups + 1)
	r := NewRecorder(nil, ruleForEach(who.Subject.Groups...), zerolog.Nop(), time.Now)
	err := r.IntoToken(t.Context(), &Claims{}, who, time.Minute, false)
	if problems, _ := r.Findings(); !errors.Is(err, refusal.ErrDenied) || len(problems) != 1 || !strings.Contains(problems[0], "user:sso:ann is in 101 groups") {
		t.Errorf("%v, and the status says %q", err, problems)
	}
}
