package webhook

import (
	"encoding/json"
	"time"

	"github.com/atollregistry/atoll/metadata"
)

// cloudTypes are the types of CloudEvents by action. Argo CD Image Updater takes only types with "image" in them.
var cloudTypes = map[string]string{
	actionPush: "atoll.image.pushed", actionDelete: "atoll.image.deleted", actionPull: "atoll.image.pulled", actionTest: "atoll.image.test",
	actionMount: "atoll.blob.mounted", actionDropped: "atoll.events.dropped", actionVulnerability: "atoll.vulnerabilities.found",
	metadata.TopicBan: "atoll.ban.changed", metadata.TopicException: "atoll.exception.changed", metadata.TopicSigner: "atoll.signer.changed",
	metadata.TopicWithdrawal: "atoll.withdrawal.noticed", metadata.TopicProblem: "atoll.problems.changed",
}

// cloudEvent is the envelope of CloudEvents 1.0 in JSON.
type cloudEvent struct {
	SpecVersion     string    `json:"specversion"`
	ID              string    `json:"id"`
	Source          string    `json:"source"`
	Type            string    `json:"type"`
	Subject         string    `json:"subject,omitempty"`
	DataContentType string    `json:"datacontenttype"`
	Time            time.Time `json:"time"`
	Data            cloudData `json:"data"`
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
	Trust          *trustChange `json:"trust,omitempty"`
	Problems       []string     `json:"problems,omitempty"`
}

// encodeCloudEvent writes CloudEvents 1.0 in structured mode.
func encodeCloudEvent(e event) (contentType string, body []byte, err error) {
	const source = "urn:atoll:registry" // Receivers know a repetition by source and id, and a recovery changes the cluster's id.
	data := cloudData{
		Registry: e.host(), Repository: e.GetRepository(), Tag: e.GetTag(), Digest: e.digest(), MediaType: e.GetMediaType(), Size: e.GetSize(),
		URL: e.url(), FromRepository: e.from, Account: e.GetAccount(), Dropped: e.dropped, Findings: e.findings(), Trust: e.trust(), Problems: e.problems,
	}
	body, err = json.Marshal(cloudEvent{
		SpecVersion: "1.0", ID: e.id, Source: source, Type: cloudTypes[e.action], Subject: e.GetRepository(), Time: e.time(),
		DataContentType: "application/json", Data: data,
	})
	return "application/cloudevents+json", body, err
}
