package webhook

import cloudevents "github.com/cloudevents/sdk-go/v2/event"

// cloudTypes are the types of CloudEvents by action. Argo CD Image Updater takes only types with "image" in them.
var cloudTypes = map[string]string{
	actionPush: "atoll.image.pushed", actionDelete: "atoll.image.deleted", actionPull: "atoll.image.pulled", actionTest: "atoll.image.test",
	actionMount: "atoll.blob.mounted", actionDropped: "atoll.events.dropped", actionVulnerability: "atoll.vulnerabilities.found",
}

type cloudData struct {
	// Registry is a host, despite its name: the Image Updater compares it with that in images' names.
	Registry       string       `json:"registryUrl"`
	Repository     string       `json:"repository,omitempty"`
	Tag            string       `json:"tag,omitempty"`
	Digest         string       `json:"digest,omitempty"`
	MediaType      string       `json:"mediaType,omitempty"`
	Size           uint64       `json:"size,omitempty"`
	URL            string       `json:"url,omitempty"`
	FromRepository string       `json:"fromRepository,omitempty"`
	Account        string       `json:"account,omitempty"`
	Dropped        uint64       `json:"dropped,omitempty"`
	Findings       *newFindings `json:"findings,omitempty"`
}

// encodeCloudEvent writes CloudEvents 1.0 in structured mode.
func encodeCloudEvent(e event) (contentType string, body []byte, err error) {
	c := cloudevents.New(cloudevents.CloudEventsVersionV1)
	c.SetID(e.id)
	c.SetType(cloudTypes[e.action])
	c.SetSource("urn:atoll:registry") // Receivers know a repetition by source and id, and a recovery changes the cluster's id.
	c.SetSubject(e.GetRepository())
	c.SetTime(e.time())
	err = c.SetData(cloudevents.ApplicationJSON, cloudData{
		Registry: e.host(), Repository: e.GetRepository(), Tag: e.GetTag(), Digest: e.digest(), MediaType: e.GetMediaType(), Size: e.GetSize(),
		URL: e.url(), FromRepository: e.from, Account: e.GetAccount(), Dropped: e.dropped, Findings: e.findings(),
	})
	if err != nil {
		return "", nil, err
	}
	body, err = c.MarshalJSON()
	return cloudevents.ApplicationCloudEventsJSON, body, err
}
