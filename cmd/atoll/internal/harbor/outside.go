package harbor

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/api/upstreams"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// Webhooks, proxy caches and replication rules all speak to others.

// Bounds of a cluster.
const maxMirrors, maxUpstreams = 50, 64

var actions = map[string]string{"PUSH_ARTIFACT": "push", "PULL_ARTIFACT": "pull", "DELETE_ARTIFACT": "delete"}

func (t *translation) addWebhook(p project, hook webhook) {
	about := fmt.Sprintf("webhook %q of %s", hook.Name, p.Name)
	var ours, lost []string
	for _, event := range hook.Events {
		if action, ok := actions[event]; ok {
			ours = append(ours, action)
		} else {
			lost = append(lost, event)
		}
	}
	if len(lost) > 0 {
		t.note(about, "these events have no equal: %s", strings.Join(lost, ", "))
	}
	for _, target := range hook.Targets {
		address, err := url.Parse(target.Address)
		switch {
		case !hook.Enabled || t.setting("notification_enable") == "false":
			t.note(about, "left out, since it is disabled")
		case target.Type != "http":
			t.note(about, "left out, since atoll sends no messages of the type %s", target.Type)
		case len(ours) == 0 || err != nil || address.Host == "":
			t.note(about, "left out, since it has no event with an equal, or no valid URL")
		case t.NoWebhooks:
			t.note(about, "left out for now: print the file without --no-webhooks after the last import of images")
		default:
			name := unique(p.Name+"+"+plainName(hook.Name), inside(t.file.Webhooks))
			made := t.webhook(about, name, target, address)
			made.Project, made.Actions = p.Name, slices.Compact(slices.Sorted(slices.Values(ours)))
			put(&t.file.Webhooks, name, made)
		}
	}
}

// webhook keeps a URL's path and the header out of the file. Harbor shows them, but they are secrets.
func (t *translation) webhook(about, name string, target webhookTarget, address *url.URL) configfile.Webhook {
	made, origin := configfile.Webhook{Format: "docker"}, address.Scheme+"://"+address.Host
	put(&t.webhookOrigins, name, origin)
	if made.URL.Text = target.Address; strings.TrimSuffix(target.Address, "/") != origin {
		made.URL = configfile.Value(t.secret("webhook "+name+" url", fmt.Sprintf("the URL of webhook %s at %s, which Harbor's web UI shows", name, origin)))
	}
	if target.Authorization != "" {
		header := t.secret("webhook "+name+" header", fmt.Sprintf("the auth header of webhook %s, which Harbor's web UI shows", name))
		made.Headers = map[string]configfile.Value{"Authorization": configfile.Value(header)}
	}
	if target.Format == "CloudEvents" {
		made.Format = "cloudevents"
	}
	t.note(about, "its events have atoll's format %s, not Harbor's: change the receiver if it reads them", made.Format)
	if target.Insecure && address.Scheme == "https" {
		t.note(about, "atoll always checks the certificate: add ca if the nodes don't trust it")
	}
	return made
}

func (t *translation) readRegistries() {
	t.registries = map[int]registry{}
	for _, r := range t.all[registry]("Harbor", "its registries", "/registries") {
		t.registries[r.ID] = r
	}
}

// ownLogins are the types of registries for which Harbor has a key to their cloud's API, or to an API of their own, and no password.
var ownLogins = []string{"aws-ecr", "ali-acr", "huawei-SWR", "tencent-tcr", "volcengine-cr"}

// reach returns how to get into another registry.
func (t *translation) reach(about string, r registry) (address string, login configfile.Login, _ error) {
	t.usedRegistries[r.ID] = true
	parsed, err := url.Parse(r.URL)
	switch {
	case r.Type == "helm-hub" || r.Type == "artifact-hub":
		return "", login, fmt.Errorf("%s is no container registry", r.Type)
	case err != nil || parsed.Host == "":
		return "", login, errors.New("the URL of its registry is not known")
	}
	parsed.User = nil
	if address = parsed.String(); r.Type == "docker-hub" { // Harbor has the address of the web site.
		address = "https://registry-1.docker.io"
	}
	switch login.CA.Text = r.CA; {
	case r.Credential.User == "":
	case slices.Contains(ownLogins, r.Type):
		t.note(about, "it has no login, since Harbor's key for %s is no password: add user and node-password-file", r.Type)
	default:
		login.User = r.Credential.User
		login.Password = t.secret("registry "+r.Name, fmt.Sprintf("the password of %s at %s (Harbor's registry %q)", login.User, address, r.Name))
	}
	if r.Insecure && parsed.Scheme == "https" {
		t.note(about, "atoll always checks the certificate of %s: add ca if the nodes don't trust it", address)
	}
	return address, login, nil
}

// addUpstream adds the upstream for a proxy cache. It has the name of the project, which says who may pull through it.
func (t *translation) addUpstream(p project) {
	about := "proxy cache " + p.Name
	speed, _ := strconv.Atoi(p.Metadata["proxy_speed_kb"]) // It may be absent.
	made := configfile.Upstream{TTL: "0s", Default: new(false), Limit: bandwidthOf(speed)}
	var err error
	if filter := p.Metadata["proxy_cache_filter_pattern"]; filter != "" {
		made.Repositories, err = namePatterns(filter)
		if kind := cmp.Or(p.Metadata["proxy_cache_filter_kind"], "doublestar"); kind != "doublestar" {
			err = fmt.Errorf("its filter %q of the kind %s has no equal", filter, kind)
		}
	}
	if len(t.file.Upstreams) == maxUpstreams {
		err = fmt.Errorf("a cluster has at most %d upstreams", maxUpstreams)
	}
	if t.usedRegistries[p.Registry] = true; err == nil {
		made.URL, made.Login, err = t.reach(about, t.registries[p.Registry])
	}
	if err != nil {
		t.note(about, "its upstream is left out, so add one of that name before anybody pushes there: %v", err)
		t.uncached = append(t.uncached, p.Name)
		return
	}
	put(&t.file.Upstreams, p.Name, made)
}

// bandwidthOf converts a speed of Harbor's, which has 0 or -1 for no limit.
func bandwidthOf(kibPerSecond int) string {
	if kibPerSecond <= 0 {
		return ""
	}
	return upstreams.FormatLimit(uint64(max(10, kibPerSecond)) << 10) // No lower limit is accepted.
}

// namePatterns returns our patterns for a filter of whole names.
func namePatterns(filter string) ([]string, error) {
	if p := parsePattern(filter); p != nil {
		if patterns, ok := p.repositories(""); ok && len(patterns) > 0 {
			return patterns, nil
		}
	}
	return nil, fmt.Errorf("its filter %q has no equal", filter)
}

func (t *translation) addMirrors() {
	for _, r := range t.all[replication]("Harbor", "its replication rules", "/replication/policies") {
		about := fmt.Sprintf("replication %q", r.Name)
		if err := t.addMirror(about, r); err != nil {
			t.note(about, "left out: %v", err)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(t.registries)) {
		if !t.usedRegistries[id] {
			t.note(fmt.Sprintf("registry %q", t.registries[id].Name), "left out, since no proxy cache or replication rule uses it")
		}
	}
}

// addMirror adds a paused mirror that copies the same images to the same names. One that copied more might hand out what is private.
func (t *translation) addMirror(about string, r replication) (err error) {
	made, other := configfile.Mirror{Repositories: []string{"**"}, Paused: true, Limit: bandwidthOf(r.Speed)}, r.Source
	address := &made.From
	if r.Source.ID == 0 {
		other, address = r.Destination, &made.To
	}
	t.usedRegistries[other.ID] = true
	if len(t.file.Mirrors) == maxMirrors {
		return fmt.Errorf("a cluster has at most %d mirrors", maxMirrors)
	}
	for i, filter := range r.Filters {
		if slices.ContainsFunc(r.Filters[:i], func(earlier replicationFilter) bool { return earlier.Type == filter.Type }) {
			return fmt.Errorf("it has two filters by %s, and a mirror can't ask for both", filter.Type)
		}
		if err := filter.narrow(&made); err != nil {
			return err
		}
	}
	if err := r.rename(&made); err != nil {
		return err
	}
	if *address, made.Login, err = t.reach(about, other); err != nil {
		return err
	}
	name := unique(plainName(r.Name), inside(t.file.Mirrors))
	put(&t.file.Mirrors, name, made)
	t.note(about, "it comes paused. After 'atoll mirror resume %s' it runs every 10 minutes, in place of Harbor's trigger %s",
		name, strings.TrimSpace(r.Trigger.Type+" "+r.Trigger.Settings.Cron))
	if made.Strip != "" {
		t.note(about, "if two repositories get the same name at the target, Harbor mixes their tags, while a mirror reports them and copies neither")
	}
	for _, difference := range r.differences() {
		t.note(about, "%s", difference)
	}
	return nil
}

func (r replication) differences() (all []string) {
	if !r.Enabled {
		all = append(all, "it is disabled in Harbor, so you may not want to resume it")
	}
	if r.Deletion {
		all = append(all, "it deletes nothing: with delete, a mirror would take every tag that the source lacks, not only those that were deleted there")
	}
	if !r.Override {
		all = append(all, "a mirror moves tags that differ at the target, which this rule leaves alone")
	}
	return all
}

func (f replicationFilter) narrow(mirror *configfile.Mirror) (err error) {
	var value string
	isText := json.Unmarshal(f.Value, &value) == nil
	switch p := parsePattern(value); {
	case isText && value == "", string(f.Value) == "[]":
		return nil
	case f.Type == "resource" && (value == "artifact" || value == "image"): // Harbor copies all kinds of artifacts with either.
		return nil
	case isText && f.Type == "name":
		mirror.Repositories, err = namePatterns(value)
		return err
	case isText && f.Type == "tag" && f.Decoration != "excludes" && p != nil:
		if mirror.Tags, _ = p.globs(); len(mirror.Tags) > 0 {
			return nil
		}
	}
	return fmt.Errorf("its filter by %s (%s) has no equal", f.Type, strings.TrimSpace(f.Decoration+" "+string(f.Value)))
}

// rename has a mirror put names where Harbor puts them. Without a namespace, Harbor replaces nothing.
func (r replication) rename(mirror *configfile.Mirror) error {
	if r.Namespace == "" {
		return nil
	}
	mirror.Prefix = path.Clean(r.Namespace) + "/"
	if !reference.ValidRepository(mirror.Prefix + "x") {
		return fmt.Errorf("no repository can begin with its namespace %q", r.Namespace)
	}
	switch {
	case r.Replaced == nil || *r.Replaced < 0:
		mirror.Strip = "all"
	case *r.Replaced > 0:
		mirror.Strip = strconv.Itoa(*r.Replaced)
	}
	return nil
}
