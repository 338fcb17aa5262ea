package redirect

import (
	"context"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

type onlyKey struct{ *proto.SigningKey }

func (k onlyKey) SigningKeys() ([]*proto.SigningKey, error) {
	return []*proto.SigningKey{k.SigningKey}, nil
}
func (onlyKey) CatchUpForContent(context.Context) error { return nil }

func TestRedirectedPullKeepsItsParty(t *testing.T) {
	key := &proto.SigningKey{Id: 7, Secret: []byte("secret")}
	plain := SignBlob(key, "base", "sha256:1", time.Now())
	signed := plain + partyParameter(key, "user:lea.b+c&d")
	for text, want := range map[string]string{signed: "user:lea.b+c&d", plain: "", strings.Replace(signed, "lea", "tom", 1): ""} {
		query, err := url.ParseQuery(text)
		if got := SignedParty(onlyKey{key}, query); err != nil || got != want {
			t.Errorf("%s counts for %q: %v", text, got, err)
		}
	}
}
