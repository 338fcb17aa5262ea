package metadata

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

func TestWeakSecretsAreRefused(t *testing.T) {
	for secret, want := range map[string]string{
		"q8ZrT2vLx0KdW5nHs7YbE3mCj9UaP4f":              "fewer than 32",
		"q8ZrT2vLx0KdW5nH s7YbE3mCj9UaP4fG":            "no space",
		"atoll_q8ZrT2vLx0KdW5nHs7YbE3mCj9UaP4fG":       "copy it again",
		"abcdefghijklmnopqrstuvwxyz0123456789":         "too weak",
		"Harbor12345Harbor12345Harbor12345":            "too weak",
		"correct-horse-battery-staple-and-more":        "too weak",
		strings.Repeat("q8ZrT2vLx0KdW5nHs7YbE3mC", 11): "at most 255",
	} {
		if err := checkSuppliedSecret(secret); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
			t.Errorf("%s: %v, want %q", secret, err, want)
		}
	}
	for i := range 1000 { // The shortest that may be given, with the fewest characters.
		sum := sha256.Sum256([]byte{byte(i), byte(i >> 8)})
		if err := checkSuppliedSecret(hex.EncodeToString(sum[:16])); err != nil {
			t.Errorf("%x: %v", sum[:16], err)
		}
	}
}

func TestSuppliedSecretIsCheckedAsARobots(t *testing.T) {
	secret := rand.Text() + rand.Text()
	sum, now := sha256.Sum256([]byte(secret)), time.UnixMilli(1000)
	robot := &proto.Account{Kind: proto.AccountKind_ACCOUNT_KIND_ROBOT, Secrets: []*proto.AccountSecret{{Id: "a", Sha256: sum[:], ExpiresUnixMs: 2000}}}
	if !IsSecretOf(robot, secret) || IsSecretOf(robot, secret+"a") || IsSecretOf(nil, secret) {
		t.Error("only the right secret may take the fast way, since the time of a refusal would reveal the account")
	}
	if id, ok := CheckLogin(robot, secret, now); !ok || id != "a" {
		t.Errorf("the login gives %q, %v", id, ok)
	}
	_, late := CheckLogin(robot, secret, now.Add(time.Second))
	robot.Disabled = true
	if _, disabled := CheckLogin(robot, secret, now); late || disabled {
		t.Errorf("it works after its expiry: %v; for a disabled robot: %v", late, disabled)
	}
}

func TestPrecheckKnowsTheLevel(t *testing.T) {
	s, _ := openEmptyStore(t, StoreConfig{})
	project := &proto.Command{Body: &proto.Command_PutProject{PutProject: &proto.PutProject{Project: &proto.Project{Name: "web"}}}}
	for _, want := range []error{ErrLevel, nil} {
		if err := s.Precheck(project); !errors.Is(err, want) {
			t.Errorf("at level %d, a project gives %v", s.Level(), err)
		}
		raiseTo(t, s, ProjectsLevel)
	}
}
