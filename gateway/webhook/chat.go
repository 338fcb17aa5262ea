package webhook

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/metadata"
)

const (
	// maxChatLines and maxChatTextBytes keep a message below the 5,000 characters that Rocket.Chat takes.
	maxChatLines     = 8
	maxChatTextBytes = 500
	// chatDigestBytes is how much of a digest people are shown.
	chatDigestBytes = len("sha256:") + 12
)

// chatMarkup replaces what would end a code span, and what Slack, Mattermost or Rocket.Chat take for a mention or a link even within one.
var chatMarkup = strings.NewReplacer("`", "'", "<", "‹", ">", "›", "@", "@\u200b")

// literal returns a text that a chat shows as it is.
func literal(text string) string {
	return "`" + chatMarkup.Replace(brief.Cut(strings.Join(strings.Fields(text), " "), maxChatTextBytes)) + "`"
}

// encodeChat writes what the incoming webhooks of Slack, Mattermost and Rocket.Chat take.
func encodeChat(e event) (contentType string, body []byte, err error) {
	body, err = json.Marshal(map[string]string{"text": e.sentence()})
	return "application/json", body, err
}

// sentence says for people what has happened.
func (e event) sentence() string {
	registry, who := literal(cmp.Or(e.host(), "atoll")), "atoll"
	if e.GetAccount() != "" {
		who = literal(e.GetAccount())
	}
	switch e.action {
	case actionTest:
		return fmt.Sprintf("%s has tested this webhook of %s.", who, registry)
	case actionDropped:
		return fmt.Sprintf("This webhook has missed up to %d changes at %s.", e.dropped, registry)
	case actionVulnerability:
		found := e.GetFindings()
		return fmt.Sprintf("%s has new vulnerabilities (%d, up to %s): %s", e.image(), found.GetCount(), literal(found.GetSeverity()),
			literal(strings.Join(found.GetIds(), ", ")))
	case metadata.TopicWithdrawal:
		return fmt.Sprintf("The source of %s has withdrawn it.", e.image())
	case metadata.TopicBan, metadata.TopicException, metadata.TopicSigner:
		return fmt.Sprintf("%s %s at %s", who, e.trust().deed(e.action), registry)
	case metadata.TopicProblem:
		return problemSentence(registry, e.problems)
	}
	deed := map[string]string{actionPush: "pushed", actionDelete: "deleted", actionPull: "pulled", actionMount: "mounted"}[e.action]
	return fmt.Sprintf("%s %s %s", who, deed, e.image())
}

// image names an event's tag, or else its digest.
func (e event) image() string {
	name := strings.TrimPrefix(e.host()+"/"+e.GetRepository(), "/")
	if e.GetTag() != "" {
		return literal(name + ":" + e.GetTag())
	}
	return literal(name + " " + e.digest()[:min(len(e.digest()), chatDigestBytes)])
}

// deed says what was done to a ban, an exception or a signer.
func (c *trustChange) deed(kind string) string {
	verb := "set"
	if c.Removed {
		verb = "removed"
	}
	return fmt.Sprintf("%s the %s %s", verb, kind, literal(strings.Join([]string{c.Name, c.Repositories, c.Digest, c.Vulnerability, c.Package, c.Reason}, " ")))
}

func problemSentence(registry string, problems []string) string {
	if len(problems) == 0 {
		return "The cluster of " + registry + " is ok again."
	}
	var lines []string
	for _, problem := range problems {
		lines = append(lines, literal(problem))
	}
	return "The cluster of " + registry + " has problems:\n" + brief.Join(lines, maxChatLines, "\n")
}
