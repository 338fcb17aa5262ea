package metadata

import (
	"flag"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/atollregistry/atoll/proto"
)

// followedAtRelease has the kinds of records that a standby of the last release gets, their fields, and those of the sites' messages.
const followedAtRelease = "testdata/followed-at-release"

var freezeFollowed = flag.Bool("freeze-followed", false, "at a release, write "+followedAtRelease+" anew")

// A rescue uses optionalFields only if the other site has shown that it knows them, or they are merely for people.
var optionalFields = []protoreflect.FullName{
	"atoll.v1.RecordFate.unchanged", "atoll.v1.RescueOffer.replaces", "atoll.v1.SiteAnswer.revoked", "atoll.v1.StrandedRecord.account",
	"atoll.v1.StrandedRecord.grants", "atoll.v1.Grants.hashes", "atoll.v1.Grants.edge_removals", "atoll.v1.RescueOffer.keeps_bans",
	"atoll.v1.StrandedRecord.essence", "atoll.v1.SiteAnswer.equal",
}

func describeFollowed() string {
	lines := map[string]protoreflect.FullName{}
	collectFields((&proto.SiteRequest{}).ProtoReflect().Descriptor(), lines, nil)
	collectFields((&proto.SiteAnswer{}).ProtoReflect().Descriptor(), lines, nil)
	for name, kind := range followedKinds() {
		lines["kind "+name] = ""
		if kind.Message != nil {
			collectFields(kind.Message.ProtoReflect().Descriptor(), lines, nil)
		}
	}
	maps.DeleteFunc(lines, func(_ string, name protoreflect.FullName) bool {
		isUnfollowed := func(action proto.ChangeAction) bool { return name == actionName(action) }
		return slices.ContainsFunc(unfollowedActions, isUnfollowed) || slices.Contains(optionalFields, name)
	})
	return strings.Join(slices.Sorted(maps.Keys(lines)), "\n") + "\n"
}

// A standby that does not know a record or a field would serve images without a restriction, so it must not follow then.
func TestStandbyProtocolIsFrozen(t *testing.T) {
	if *freezeFollowed {
		noError(t, os.WriteFile(followedAtRelease, []byte(describeFollowed()), 0o644))
	}
	content, err := os.ReadFile(followedAtRelease)
	noError(t, err)
	released, today := string(content), describeFollowed()
	for line := range strings.Lines(released) {
		if !strings.Contains("\n"+today, "\n"+line) {
			t.Errorf("standbys of the last release need %q, which is gone", strings.TrimSpace(line))
		}
	}
	if today != released && followedLevel <= releasedLevel {
		t.Errorf("standbys get something that the last release does not know: keep it from them, or raise followedLevel, which stops them: %s",
			firstDifference(released, today))
	}
}
