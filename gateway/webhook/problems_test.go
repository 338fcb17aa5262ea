package webhook

import (
	"strings"
	"testing"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

func TestProblemsGoFirstAndAreOnRecord(t *testing.T) {
	f := open(t)
	e := f.add(&proto.Webhook{Name: "chat"})
	f.push("app", "v1")
	f.lead()
	e.answer(429, "Retry-After", "3600")
	results := make(chan verdict)
	announce := func() {
		message := f.newEvent("id", metadata.TopicProblem, &proto.Change{})
		go func() { results <- f.announce(t.Context(), e.hook(), message).verdict }()
	}

	announce()
	if got := e.answer(410); got.Action != metadata.TopicProblem || <-results != refused {
		t.Errorf("the chat gets %s", got.body)
	}
	e.until("the refusal is on record", func(r Report) bool { return r.GetFailed() == 2 })
	if problems := f.problems(); !strings.Contains(problems, "410 Gone") {
		t.Errorf("the problems are %s", problems)
	}

	announce()
	e.answer(429)
	if e.answer(200); <-results != delivered {
		t.Error("the problem is not repeated after 429")
	}
	e.until("the message is on record, and the tag still waits", func(r Report) bool { return r.GetDelivered() == 1 && r.Waiting == 1 })
	if problems := f.problems(); !strings.Contains(problems, "429 Too Many Requests") {
		t.Errorf("while the tag is stuck, the problems are %q", problems)
	}
}
