package webhook

import (
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/proto"
)

// These tests check decisions, and connect to nothing.

func TestCheck(t *testing.T) {
	const url = "https://ann:s3cret@ci.example.net/s3cret?s3cret"
	for want, hook := range map[string]*proto.Webhook{
		"<nil>":           {Name: "ci", Url: url},
		"name has":        {Name: url, Url: "ci"},
		"URL is not":      {Name: "ci", Url: "ci.example.net/s3cret"},
		"port is not":     {Name: "ci", Url: "http://ci.example.net:70000/s3cret"},
		"format":          {Name: "ci", Url: url, Format: "harbor"},
		"action":          {Name: "ci", Url: url, Actions: []string{"pushed"}},
		"repositories: ":  {Name: "ci", Url: url, Repositories: []string{"Team/**"}},
		"is empty":        {Name: "ci", Url: url, Repositories: []string{"team/**", ""}},
		"no certificate":  {Name: "ci", Url: url, Ca: "s3cret"},
		"header's name":   {Name: "ci", Url: url, Headers: map[string]string{"Bearer s3cret": ""}},
		"sets the header": {Name: "ci", Url: url, Headers: map[string]string{"x-signature": "s3cret"}},
		"line break":      {Name: "ci", Url: url, Headers: map[string]string{"Token": "s3cret\r\n"}},
		"KiB":             {Name: "ci", Url: url, Secret: strings.Repeat("s3cret", maxWebhookBytes)},
	} {
		SetDefaults(hook)
		if got := fmt.Sprint(Check(hook, outbound.Guard{})); !strings.Contains(got, want) || strings.Contains(got, "s3cret") {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	if got := Endpoint(&proto.Webhook{Url: url}); got != "https://ci.example.net/..." {
		t.Errorf("the endpoint is shown as %s", got)
	}
}
