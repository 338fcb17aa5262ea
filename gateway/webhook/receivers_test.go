package webhook

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	cloudevents "github.com/cloudevents/sdk-go/v2/event"

	"github.com/atollregistry/atoll/proto"
)

// field returns a text in a JSON body. Unlike decoding into a struct, it minds the case of names. Of a list it takes the first.
func (r received) field(path string) string {
	var value any
	_ = json.Unmarshal(r.body, &value) // leaves all fields empty
	for name := range strings.SplitSeq(path, ".") {
		object, _ := value.(map[string]any)
		value = object[name]
		if list, ok := value.([]any); ok {
			value = list[0]
		}
	}
	text, _ := value.(string)
	return text
}

// TestReceivers reads from a push what the receivers in docs/webhooks.md read.
func TestReceivers(t *testing.T) {
	f := open(t)
	docker := f.add(&proto.Webhook{Name: "docker", Secret: "s3cret"})
	cloud := f.add(&proto.Webhook{Name: "cloud", Format: formatCloudEvents, Headers: map[string]string{"X-Webhook-Secret": "s3cret"}})
	digest := f.push("team/app", "1.2")
	f.lead()
	d, c := docker.answer(200), cloud.answer(200)
	mac := hmac.New(sha256.New, []byte("s3cret"))
	mac.Write(d.body)
	signature := fmt.Sprintf("sha256=%x", mac.Sum(nil))
	const host = "registry.example.net:5000"
	for _, read := range []struct{ by, got, want string }{
		{"Flux", d.header.Get("X-Signature"), signature},
		{"own receivers", d.header.Get("X-Atoll-Signature"), signature},
		{"own receivers", d.header.Get("X-Atoll-Event"), d.field("events.id")},
		{"own receivers", d.field("events.actor.name"), "ann"},
		{"Keel, Jenkins", d.field("events.action"), "push"},
		{"Keel, Jenkins", d.field("events.request.host"), host},
		{"Keel, Jenkins", d.field("events.target.repository"), "team/app"},
		{"Keel, Jenkins", d.field("events.target.tag"), "1.2"},
		{"Keel", d.field("events.target.digest"), digest},
		{"Jenkins", d.field("events.target.url"), "https://" + host + "/v2/team/app/manifests/" + digest},
		{"Jenkins", d.field("events.timestamp"), c.field("time")},
		{"Argo", c.header.Get("Content-Type"), "application/cloudevents+json"},
		{"Argo", c.header.Get("X-Webhook-Secret"), "s3cret"},
		{"Argo", c.field("specversion"), "1.0"},
		{"Argo", c.field("type"), "atoll.image.pushed"},
		{"Argo", c.field("data.registryUrl"), host},
		{"Argo", c.field("data.repository"), "team/app"},
		{"Argo", c.field("data.tag"), "1.2"},
		{"Argo", c.field("data.digest"), digest},
	} {
		if read.got != read.want || read.got == "" {
			t.Errorf("%s: got %q, want %q", read.by, read.got, read.want)
		}
	}
	for action := range cloudTypes {
		_, body, err := encodeCloudEvent(f.newEvent("id", action, &proto.Change{}))
		f.must(err)
		var valid cloudevents.Event
		f.must(json.Unmarshal(body, &valid))
		f.must(valid.Validate())
	}
}
