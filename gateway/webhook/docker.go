package webhook

import (
	"encoding/json"
	"strings"
	"time"
)

// dockerEvent has the fields of docker-registry 2.8's events, in their order.
type dockerEvent struct {
	ID        string    `json:"id"`
	Timestamp time.Time `json:"timestamp"`
	Action    string    `json:"action"`
	Target    struct {
		MediaType      string `json:"mediaType,omitempty"`
		Size           uint64 `json:"size,omitempty"`
		Digest         string `json:"digest,omitempty"`
		Length         uint64 `json:"length,omitempty"`
		Repository     string `json:"repository,omitempty"`
		FromRepository string `json:"fromRepository,omitempty"`
		URL            string `json:"url,omitempty"`
		Tag            string `json:"tag,omitempty"`
	} `json:"target"`
	Request struct {
		ID        string `json:"id"`
		Addr      string `json:"addr,omitempty"`
		Host      string `json:"host,omitempty"`
		Method    string `json:"method"`
		UserAgent string `json:"useragent"`
	} `json:"request"`
	Actor struct {
		Name string `json:"name,omitempty"`
	} `json:"actor"`
	Source struct {
		Addr       string `json:"addr,omitempty"`
		InstanceID string `json:"instanceID,omitempty"`
	} `json:"source"`
	// Dropped, Findings, Trust and Problems are atoll's own.
	Dropped  uint64       `json:"dropped,omitempty"`
	Findings *newFindings `json:"findings,omitempty"`
	Trust    *trustChange `json:"trust,omitempty"`
	Problems []string     `json:"problems,omitempty"`
}

func encodeDocker(e event) (contentType string, body []byte, err error) {
	d := dockerEvent{ID: e.id, Timestamp: e.time(), Action: e.action, Dropped: e.dropped, Findings: e.findings(), Trust: e.trust(), Problems: e.problems}
	target, request := &d.Target, e.GetRequest()
	target.MediaType, target.Size, target.Length = e.GetMediaType(), e.GetSize(), e.GetSize()
	target.Repository, target.FromRepository, target.Tag, target.Digest, target.URL = e.GetRepository(), e.from, e.GetTag(), e.digest(), e.url()
	switch {
	case e.action == actionMount:
		target.MediaType = "application/octet-stream"
	case e.action == actionDelete && e.GetTag() != "":
		target.Digest = "" // To receivers, a digest means that the manifest is gone.
	}
	d.Request.ID, d.Request.Addr, d.Request.Host = request.GetId(), request.GetAddress(), e.host()
	d.Request.Method, d.Request.UserAgent = request.GetMethod(), request.GetUserAgent()
	_, d.Actor.Name, _ = strings.Cut(e.GetAccount(), ":")
	d.Source.Addr, d.Source.InstanceID = e.host(), e.cluster
	body, err = json.Marshal(map[string][]dockerEvent{"events": {d}})
	return "application/vnd.docker.distribution.events.v1+json", body, err
}
