package webhook

import (
	"errors"
	"testing"

	cloudevents "github.com/cloudevents/sdk-go/v2/event"

	"github.com/atollregistry/atoll/proto"
)

func TestCloudEventsAreThoseOfTheSDK(t *testing.T) {
	for _, change := range []*proto.Change{
		{},
		{Repository: "team/app", TimeUnixMs: 1_900_000_000_000},
		{Repository: "team/app", TimeUnixMs: 1_900_000_000_120, Account: `user:"Zoë" <z&z>`},
	} {
		e := event{Change: change, id: idOf(1), action: actionPush}
		reference := cloudevents.New(cloudevents.CloudEventsVersionV1)
		reference.SetID(e.id)
		reference.SetType("atoll.image.pushed")
		reference.SetSource("urn:atoll:registry")
		reference.SetSubject(e.GetRepository())
		reference.SetTime(e.time())
		dataErr := reference.SetData(cloudevents.ApplicationJSON, cloudData{Repository: e.GetRepository(), Account: e.GetAccount()})
		want, referenceErr := reference.MarshalJSON()
		contentType, got, err := encodeCloudEvent(e)
		if err := errors.Join(dataErr, referenceErr, err); err != nil {
			t.Fatal(err)
		}
		if string(got) != string(want) || contentType != cloudevents.ApplicationCloudEventsJSON {
			t.Errorf("got %s of type %s, want %s", got, contentType, want)
		}
	}
}
