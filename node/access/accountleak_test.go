package access

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

func TestRotationNamesWhatWasCreated(t *testing.T) {
	t.Parallel()
	d := openTeam(t)
	add := func(name, by, repository string) error {
		_, secret := metadata.NewRobotSecret(time.Now(), 0)
		return d.store.PutAccount(metadata.WithAccount(t.Context(), by), &atoll.Account{
			Name: name, Kind: atoll.AccountKind_ACCOUNT_KIND_ROBOT, Secrets: []*atoll.AccountSecret{secret},
			Rules: []*atoll.PolicyRule{{Repositories: []string{repository}, Rights: []string{"admin"}}},
		}, nil)
	}
	thief, sum := metadata.WithAccount(t.Context(), "robot:leaked"), make([]byte, 32)
	if err := errors.Join(
		add("leaked", "user:lea", "team/a"), add("honest", "user:lea", "team/a"), add("child", "robot:leaked", "team/a"), add("far", "robot:child", "live/a"),
		d.store.PutJoinToken(thief, &atoll.JoinToken{Id: "j1", Sha256: sum, Uses: 1, ExpiresUnixMs: time.Now().Add(time.Hour).UnixMilli()}),
		d.store.PutStandbyToken(thief, &atoll.StandbyToken{Name: "west", Sha256: sum}),
	); err != nil {
		t.Fatal(err)
	}
	for caller, want := range map[string][]string{"root": {": child, far;", ": join token j1, standby token west;"}, "lea": {": child;"}} {
		var answer access.AccountAnswer
		d.ask(person(caller, "leads"), http.MethodPatch, "/accounts/leaked", `{"kind": "robot", "rotate": {"keep": 0}}`, &answer)
		if !slices.EqualFunc(answer.Warnings, want, strings.Contains) {
			t.Errorf("%s is told %q, want %q", caller, answer.Warnings, want)
		}
	}
}
