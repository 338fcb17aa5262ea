package webhook

import (
	"cmp"
	"crypto/fips140"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Formats of requests.
const (
	formatDocker      = "docker"
	formatCloudEvents = "cloudevents"
)

var encoders = map[string]func(event) (contentType string, body []byte, err error){
	formatDocker: encodeDocker, formatCloudEvents: encodeCloudEvent, metadata.WebhookFormatChat: encodeChat,
}

const (
	// maxWebhookBytes bounds a webhook's record, which every node has in memory.
	maxWebhookBytes = 32 << 10
	// maxPatterns bounds the work for each change.
	maxPatterns = 64
	// maxNameBytes is what the state allows for a name.
	maxNameBytes = 255
)

var (
	validName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,63}$`)
	// actions are those that a webhook can ask for.
	actions = []string{
		actionPush, actionTag, actionDelete, actionMount, actionPull, actionVulnerability, metadata.TopicBan, metadata.TopicException, metadata.TopicSigner,
		metadata.TopicWithdrawal, metadata.TopicProblem,
	}
	// ownHeaders can't be set by a webhook.
	ownHeaders = []string{"Host", "Connection", "Content-Length", "Transfer-Encoding", "Upgrade", headerEvent, headerSignature, headerFluxSignature}
)

// SetDefaults fills in what a webhook leaves open, and the project that its name points to.
func SetDefaults(hook *proto.Webhook) {
	hook.Format = cmp.Or(hook.GetFormat(), formatDocker)
	hook.Project = metadata.ProjectOfWebhook(hook.GetName())
	if len(hook.GetRepositories()) == 0 {
		hook.Repositories = []string{path.Join(hook.GetProject(), "**")}
	}
	if len(hook.GetActions()) == 0 && hook.GetFormat() == metadata.WebhookFormatChat { // People don't want to hear of each platform.
		hook.Actions = []string{actionTag}
	}
	if len(hook.GetActions()) == 0 {
		hook.Actions = []string{actionPush, actionDelete}
	}
}

// Check says what is wrong with a webhook. It connects to nothing, and its errors quote nothing that may be secret.
func Check(hook *proto.Webhook, guard outbound.Guard) error {
	if err := checkName(hook); err != nil {
		return err
	}
	switch {
	case encoders[hook.GetFormat()] == nil:
		return fmt.Errorf("format %q is unknown: use %s, %s or %s", hook.GetFormat(), formatDocker, formatCloudEvents, metadata.WebhookFormatChat)
	case checkSecrets(hook) != nil:
		return checkSecrets(hook)
	case len(hook.GetRepositories()) > maxPatterns:
		return fmt.Errorf("a webhook names at most %d repositories: use patterns like team/**", maxPatterns)
	case pb.Size(hook) > maxWebhookBytes:
		return fmt.Errorf("URL, headers, secret and CA have more than %d KiB together: give only the CA of the endpoint's certificate", maxWebhookBytes>>10)
	}
	for _, pattern := range hook.GetRepositories() {
		if pattern == "" {
			return errors.New("one of the repositories is empty: give names, or patterns like team/**")
		}
		if _, err := policy.ParseRepositories(pattern); err != nil {
			return fmt.Errorf("repositories: %w", err)
		}
		if project := hook.GetProject(); project != "" && !policy.InProject(pattern, project) {
			return fmt.Errorf("repositories: %q is outside project %s: begin it with %[2]s/, or leave repositories out for all of the project", pattern, project)
		}
	}
	for _, action := range hook.GetActions() {
		if !slices.Contains(actions, action) {
			return fmt.Errorf("action %q is unknown: use %s", action, strings.Join(actions, ", "))
		}
	}
	for _, action := range []string{metadata.TopicSigner, metadata.TopicProblem} {
		if slices.Contains(hook.GetActions(), action) && !policy.AnyReaches(hook.GetRepositories(), "**", false) {
			return fmt.Errorf("the action %s is about the whole cluster: give the webhook the repositories **, or leave that action out", action)
		}
	}
	return cmp.Or(outbound.CheckCA(hook.GetCa()), checkURL(hook.GetUrl(), guard), checkHeaders(hook.GetHeaders()))
}

func checkName(hook *proto.Webhook) error {
	name := hook.GetName()
	if project := hook.GetProject(); project != "" {
		if err := policy.CheckProjectName(project); err != nil {
			return err
		}
		name = strings.TrimPrefix(name, project+"+")
	}
	switch {
	case !validName.MatchString(name):
		return errors.New("a webhook's name has up to 64 lower-case letters, digits, '.', '_' and '-', and begins with a letter or digit; in a project it is PROJECT+NAME")
	case len(hook.GetName()) > maxNameBytes:
		return fmt.Errorf("a webhook's name has up to %d characters with its project: choose a shorter one", maxNameBytes)
	}
	return nil
}

func checkURL(text string, guard outbound.Guard) error {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" || strings.Contains(text, " ") {
		return errors.New("the URL is not valid: give one like https://ci.example.net/hook")
	}
	return guard.CheckURL(u)
}

func checkHeaders(headers map[string]string) error {
	for name, value := range headers {
		switch {
		case !httpguts.ValidHeaderFieldName(name):
			return errors.New("a header's name is not valid: use letters, digits and '-'")
		case slices.Contains(ownHeaders, http.CanonicalHeaderKey(name)):
			return fmt.Errorf("atoll sets the header %s itself: leave it out", name)
		case !httpguts.ValidHeaderFieldValue(value):
			return fmt.Errorf("the header %s has a line break or control character: remove it", name)
		}
	}
	return nil
}

// minApprovedSecret is the shortest key of HMAC that FIPS 140-3 approves. With a shorter one, crypto/hmac may panic.
const minApprovedSecret = 14

// LacksURL reports whether a backup has left out a webhook's URL, or no seal key opens it.
func LacksURL(hook *proto.Webhook) bool { return hook.GetUrl() == "" && hook.GetSealed() != nil }

// checkSecrets says why this node can't use those of a webhook that was once sound.
func checkSecrets(hook *proto.Webhook) error {
	switch secret := hook.GetSecret(); {
	case LacksURL(hook):
		return errors.New("its URL, headers and secret were not in the backup, or are lost with their seal key: " +
			"give them again with 'atoll webhook change --url', and --header and --secret-file if it had those")
	case fips140.Enforced() && secret != "" && len(secret) < minApprovedSecret:
		return fmt.Errorf("its secret is too short for GODEBUG=fips140=only: give one of %d characters or more", minApprovedSecret)
	}
	return nil
}

// Endpoint returns the part of a webhook's URL that may be shown. Many receivers take their secret in the path or query.
func Endpoint(hook *proto.Webhook) string {
	u, err := url.Parse(hook.GetUrl())
	if err != nil || u.Host == "" {
		return ""
	}
	shown := u.Scheme + "://" + u.Host
	if u.RequestURI() != "/" {
		shown += "/..."
	}
	return shown
}
