package harbor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Options shape a translation.
type Options struct {
	// LoginPrefix precedes the names from Harbor's directory or issuer; ldap: or sso: if it is empty.
	LoginPrefix string
	// NoWebhooks leaves the webhooks out.
	NoWebhooks bool
	// Hashes are those of Harbor's database, or nil.
	Hashes *Hashes
	// FormerSource is the external host name that Harbor had at earlier runs, if that has changed.
	FormerSource string
	// SignedBy has the signers for gates by PROJECT/TOOL, by project, and for all others by the empty text.
	SignedBy map[string][]string
}

// Result is a translation.
type Result struct {
	// File is YAML for 'atoll cluster apply'. It has the other two fields as comments.
	File    string   `json:"file"`
	Notes   []Note   `json:"notes"`
	Secrets []Secret `json:"secrets"`
}

// Note says what was left out or works differently.
type Note struct {
	About string `json:"about"`
	Text  string `json:"text"`
}

func (n Note) String() string { return n.About + ": " + n.Text }

// Secret is a file that the operator must supply.
type Secret struct {
	File string `json:"file"`
	What string `json:"what"`
}

func (s Secret) String() string { return s.File + ": " + s.What }

// translation is one under way. After a failure it asks Harbor nothing more, so its steps need not check for one.
type translation struct {
	Options
	ctx    context.Context
	client *Client
	now    time.Time
	err    error

	// settings is nil if Harbor has not shown them.
	settings   map[string]struct{ Value any }
	people     people
	registries map[int]registry
	// usedRegistries has the IDs of those that a proxy cache or a replication rule names.
	usedRegistries map[int]bool

	file configfile.File
	// rights are the rules of the policy.
	rights  []*proto.PolicyRule
	notes   []Note
	secrets []Secret
	// unread counts the parts that Harbor has not shown.
	unread int
	// losses are the notes that keep a comparison from passing.
	losses []Difference

	// allowlist is that of the whole site. excepted counts the exceptions, and unexcepted has by project the CVEs that had no room.
	allowlist  allowlist
	excepted   int
	unexcepted map[string][]string
	// values has the secrets that were given by hand, and unchecked the last changes of the robots whose secret is still to be supplied.
	values    map[string]string
	unchecked map[string]time.Time
	// unprotected has, by project, an immutability rule that is left out.
	unprotected map[string]rule
	// cautions are the notes that a comparison repeats.
	cautions []Note
	// me is who has logged in.
	me user
	// uncached has the proxy caches whose upstream is left out.
	uncached []string
	// webhookOrigins has their URLs without the secret path.
	webhookOrigins map[string]string
}

// Translate reads the configuration. What Harbor refuses or does not know is a note; any other failure ends the translation.
func (c *Client) Translate(ctx context.Context, options Options) (*Result, error) {
	t, err := c.translate(ctx, options)
	if err != nil {
		return nil, err
	}
	t.file.Note = t.heading()
	text, err := configfile.Write(&t.file)
	return &Result{string(text), t.notes, append([]Secret{}, t.secrets...)}, err
}

func (c *Client) translate(ctx context.Context, options Options) (*translation, error) {
	t := &translation{
		Options: options, ctx: ctx, client: c, now: time.Now(),
		usedRegistries: map[int]bool{}, unexcepted: map[string][]string{}, values: map[string]string{}, unchecked: map[string]time.Time{},
	}
	t.file.Source = c.source()
	t.file.FormerSource = options.FormerSource
	t.file.Settings = map[string]string{collectUntagged: "0", "auth.stale-as-anonymous": "true"}
	if err := t.checkLogin(); err != nil {
		return nil, err
	}
	t.read("Harbor", "its settings", "/configurations", &t.settings)
	t.read("Harbor", "its list of allowed CVEs", "/system/CVEAllowlist", &t.allowlist)
	t.addPeople()
	t.readRegistries()
	t.addProjects()
	for _, r := range t.all[robot]("Harbor", "its system robots", "/robots") {
		t.addRobot(r, "")
	}
	t.addMirrors()
	t.addSettings()
	t.noteTheRest()
	t.file.Policy = configfile.Rules(policy.Format(&proto.Policy{Rules: t.rights}))
	for _, scope := range sortedKeys(t.SignedBy) {
		if name := policy.ProjectName(scope); scope != "" && !inside(t.file.Projects)(name) {
			t.note("--signed-by", "Harbor has no project %s: check the spelling", name)
		}
	}
	t.file.Incomplete = t.unread > 0
	return t, t.err
}

// checkLogin asks a route that refuses a wrong password. The list of projects would show the public ones instead.
func (t *translation) checkLogin() error {
	me := &t.me
	switch _, err := t.client.get(t.ctx, "/users/current", me); {
	case outbound.Status(err) == http.StatusUnauthorized:
		return t.client.wrongLogin()
	case err != nil && outbound.Status(err) != http.StatusPreconditionFailed: // which a robot gets
		return err
	case !me.Admin && !me.AdminByProvider:
		t.unread++
		t.note("Harbor", "%s is no system administrator, so projects that this login can't see are missing without a trace", t.client.user)
	}
	return nil
}

// read reads one object, and reports whether Harbor has shown it.
func (t *translation) read(about, what, route string, answer any) bool {
	if t.err != nil {
		return false
	}
	_, err := t.client.get(t.ctx, route, answer)
	return t.succeeded(about, what, err)
}

// all returns as much of a list as Harbor shows.
func (t *translation) all[T any](about, what, route string) []T {
	if t.err != nil {
		return nil
	}
	entries, err := t.client.list[T](t.ctx, route)
	t.succeeded(about, what, err)
	return entries
}

var unknownRoute = []int{http.StatusBadRequest, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusUnprocessableEntity}

func (t *translation) succeeded(about, what string, err error) bool {
	switch status := outbound.Status(err); {
	case err == nil:
		return true
	case status == http.StatusForbidden:
		t.note(about, "%s could not be read, since Harbor refuses that to %s", what, t.client.user)
	case slices.Contains(unknownRoute, status):
		t.note(about, "%s could not be read, since this Harbor does not know the request (%v)", what, err)
	case errors.Is(err, errIncomplete):
		t.note(about, "some of %s may be missing (%v)", what, err)
	default:
		t.err = err
	}
	t.unread++
	return false
}

func (t *translation) note(about, format string, args ...any) {
	t.notes = append(t.notes, Note{oneLine(about), oneLine(fmt.Sprintf(format, args...))})
}

// lose notes something that Harbor allows and the file does not, or of which that is not known.
func (t *translation) lose(about, remedy, format string, args ...any) {
	text := oneLine(fmt.Sprintf(format, args...))
	t.note(about, "%s; %s", text, remedy)
	t.losses = append(t.losses, Difference{kindAccess, oneLine(about), text, remedy})
}

// oneLine makes Harbor's text fit for a comment, a terminal or a description.
func oneLine(text string) string {
	return strings.TrimSpace(brief.OneLine(text))
}

// maxDescription is the bound of an account's description, in bytes.
const maxDescription = 1024

func (t *translation) description(about, text string) string {
	if text = oneLine(text); len(text) > maxDescription {
		t.note(about, "its description is cut to %d bytes", maxDescription)
		return oneLine(brief.Cut(text, maxDescription))
	}
	return text
}

// setting returns one of Harbor's settings as text; empty if it is not known.
func (t *translation) setting(name string) string {
	switch value := t.settings[name].Value.(type) {
	case nil:
		return ""
	case float64:
		return fmt.Sprintf("%.0f", value)
	default:
		return fmt.Sprint(value)
	}
}

// secret returns the reference to a secret that the operator must supply. Equal descriptions share a file.
func (t *translation) secret(name, what string) configfile.Secret {
	what = oneLine(what)
	if i := slices.IndexFunc(t.secrets, func(s Secret) bool { return s.What == what }); i >= 0 {
		return configfile.Secret{File: t.secrets[i].File}
	}
	file := unique("secrets/"+plainName(name), func(file string) bool {
		return slices.ContainsFunc(t.secrets, func(s Secret) bool { return s.File == file })
	})
	t.secrets = append(t.secrets, Secret{file, what})
	return configfile.Secret{File: file}
}

// maxPlainName leaves room for a number within the 63 characters of a name.
const maxPlainName = 56

var notPlain = regexp.MustCompile(`[^a-z0-9]+`)

// plainName turns any text into a name for a webhook, a mirror or a file.
func plainName(text string) string {
	name := strings.Trim(notPlain.ReplaceAllString(strings.ToLower(text), "-"), "-")
	return cmp.Or(strings.TrimRight(name[:min(len(name), maxPlainName)], "-"), "unnamed")
}

// unique adds a number to a name that is taken.
func unique(name string, taken func(string) bool) string {
	free := name
	for n := 2; taken(free); n++ {
		free = fmt.Sprintf("%s-%d", name, n)
	}
	return free
}

// put adds an object to a section. A section without any stays nil, so that the file says nothing about it.
func put[T any](section *map[string]T, name string, object T) {
	if *section == nil {
		*section = map[string]T{}
	}
	(*section)[name] = object
}

// inside returns a function that says whether a section has a name.
func inside[T any](section map[string]T) func(string) bool {
	return func(name string) bool { _, has := section[name]; return has }
}

func (t *translation) heading() string {
	lines := []string{
		oneLine(fmt.Sprintf("From Harbor %s at %s, for 'atoll cluster apply --sync'.", t.client.info.Version, t.client.base)),
		"Run 'atoll retention pause' first, and 'atoll retention resume' only after the last import of images.",
	}
	if t.unread > 0 {
		lines = append(lines, "THIS FILE IS INCOMPLETE, since Harbor has not shown everything. It can't remove what Harbor has taken away.")
	}
	if t.Hashes != nil {
		lines = append(lines, "It has hashes of passwords and secrets: keep it to yourself, and delete it after the move.")
	}
	if len(t.secrets) > 0 {
		lines = append(lines, "Secrets to supply, in files relative to this one:")
	}
	for _, secret := range t.secrets {
		lines = append(lines, "- "+secret.String())
	}
	lines = append(lines, "What has no equal, or works differently:")
	for _, note := range t.notes {
		lines = append(lines, "- "+note.String())
	}
	return strings.Join(lines, "\n")
}
