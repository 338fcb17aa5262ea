package seal

import (
	"errors"
	"slices"
	"strings"
	"testing"

	pb "google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/atollregistry/atoll/proto"
)

func load(t *testing.T, text string) *Keys {
	t.Helper()
	keys := &Keys{}
	if err := keys.Load(text); err != nil {
		t.Fatal(err)
	}
	return keys
}

func TestSecretsOpenOnlyInTheirRecordAndWithTheirKey(t *testing.T) {
	id, line := NewKeyLine()
	_, other := NewKeyLine()
	keys := load(t, line)
	hook := &proto.Webhook{Name: "a", Url: "https://planted", Secret: "planted", Headers: map[string]string{"K": "planted"}, Format: "docker"}
	sealed := pb.CloneOf(hook)
	if err := keys.SealFields(id, &proto.PutWebhook{Webhook: sealed}); err != nil || strings.Contains(sealed.String(), "planted") {
		t.Fatalf("%v: %v", sealed, err)
	}
	flipped := pb.CloneOf(sealed)
	flipped.Sealed.Content[20] ^= 1
	for name, try := range map[string]struct {
		keys   *Keys
		holder Holder
	}{
		"no key":       {nil, pb.CloneOf(sealed)},
		"another key":  {load(t, other), pb.CloneOf(sealed)},
		"another name": {keys, &proto.Webhook{Name: "b", Sealed: sealed.GetSealed()}},
		"another kind": {keys, &proto.Mirror{Name: "a", Sealed: sealed.GetSealed()}},
		"damage":       {keys, flipped},
	} {
		if try.keys.OpenFields(try.holder); try.holder.GetSealed() == nil || len(Fingerprints(try.holder)) > 0 {
			t.Errorf("with %s, it opens as %v", name, try.holder)
		}
	}
	if err := keys.Load(other); err != nil { // A node that runs forgets no key.
		t.Fatal(err)
	}
	if keys.OpenFields(sealed); !pb.Equal(sealed, hook) {
		t.Errorf("it opens as %v", sealed)
	}
}

func TestEveryHolderIsDeclared(t *testing.T) {
	found := 0
	protoregistry.GlobalTypes.RangeMessages(func(kind protoreflect.MessageType) bool {
		if _, is := kind.New().Interface().(Holder); !is {
			return true
		}
		found++
		declared := holders[kind.Descriptor().Name()]
		isUnknown := func(name protoreflect.Name) bool { return name != "" && fieldOf(kind.New(), name) == nil }
		if len(declared.secrets) == 0 || slices.ContainsFunc(declared.secrets, isUnknown) || isUnknown(declared.identity) {
			t.Errorf("%s is declared as %v", kind.Descriptor().Name(), declared)
		}
		return true
	})
	if found != len(holders) {
		t.Errorf("%d messages can be sealed, and %d are declared", found, len(holders))
	}
}

func TestDamagedFilesGiveNoWrongKey(t *testing.T) {
	id, line := NewKeyLine()
	if got := load(t, "# a comment\r\n\r\n  "+strings.TrimSpace(line)+" \r\n").Newest(); got != id {
		t.Errorf("the key is %q, want %s", got, id)
	}
	for at := range len(line) - 1 {
		for _, text := range []string{line[:at], line[:at] + line[at+1:], line[:at] + string(line[at]^0x20) + line[at+1:]} {
			keys := &Keys{}
			if err := keys.Load(text); err == nil || strings.Contains(err.Error(), strings.Fields(line)[2][:8]) {
				t.Errorf("%q gives %v, %v", text, keys.IDs(), err)
			}
		}
	}
}

func TestOnlyNamedKeysThatAreMissingAreLost(t *testing.T) {
	gone, goneLine := NewKeyLine()
	unnamed, _ := NewKeyLine()
	_, line := NewKeyLine()
	lost, err := LostLine([]string{gone}, &proto.AuthorityCertificate{Key: []byte("key")})
	if err != nil {
		t.Fatal(err)
	}
	if keys := load(t, lost+line); keys.Require(gone) != nil || !errors.Is(keys.Require(unnamed), ErrNoKey) {
		t.Errorf("the lost key gives %v, and another %v", keys.Require(gone), keys.Require(unnamed))
	}
	if load(t, goneLine+lost+line).IsLost(gone) {
		t.Error("a key that was found counts as lost")
	}
}
