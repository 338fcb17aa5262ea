package webhook

import (
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/proto"
)

func TestCAWithAKeyIsRefused(t *testing.T) {
	hook := &proto.Webhook{Name: "ci", Url: "https://ci.invalid", Ca: "-----BEGIN PRIVATE KEY-----"}
	SetDefaults(hook)
	if err := Check(hook, outbound.Guard{}); !strings.Contains(fmt.Sprint(err), "has a private key") {
		t.Error(err)
	}
}
