package dockersettings

import (
	"cmp"
	"net/textproto"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/oci/headers"
)

// login turns logins off only where everybody could push before.
func (t *translation) login() {
	kind := t.take("auth")
	switch file := t.take("auth.htpasswd.path"); {
	case file != "":
		t.set("auth.htpasswd", file)
		t.note("auth.htpasswd.path", "its users have the permissions that the policy gives them: see 'atoll policy show'")
	case kind != "" && kind != "none", len(t.within("auth")) > 0, len(t.within("http.tls.clientcas")) > 0:
		t.note("auth", "logins are on: add people with 'atoll user add'")
	case t.keys["proxy.remoteurl"] != "", isOn(t.keys["storage.maintenance.readonly.enabled"]):
		t.note("auth", "nobody could push, so logins are on: let anonymous pull in the policy")
	default:
		t.set("auth.enabled", false)
		t.note("auth", "there was none, so everybody may pull, push and delete: remove auth.enabled to turn logins on")
	}
}

func (t *translation) storage() {
	t.set("data", "/var/lib/atoll")
	driver, root := t.take("storage"), t.take("storage.filesystem.rootdirectory")
	elsewhere := slices.ContainsFunc([]string{"s3", "gcs", "azure", "swift", "oss", "inmemory"}, func(name string) bool {
		return driver == name || len(t.within("storage."+name)) > 0
	})
	switch {
	case t.keys["proxy.remoteurl"] != "":
		t.note("storage", "a cache needs no import: it fills again")
	case elsewhere:
		t.command("image", "import", "https://OLD-REGISTRY")
	default:
		t.command("image", "import", cmp.Or(root, "/var/lib/registry"))
	}
	if isOn(t.take("storage.redirect.disable")) {
		t.set("registry.redirect", "off")
	}
	if t.keys["validation.manifests.indexes.platforms"] == "all" {
		t.take("validation.manifests.indexes.platforms")
		t.set("registry.require-index-children", true)
	}
}

func (t *translation) ports() {
	address := t.take("http.addr")
	if t.take("http.net") == "unix" {
		address = "127.0.0.1:5000"
		t.note("http.net", "atoll serves clients by TCP alone: point the proxy at "+address)
	}
	t.set("registry.listen", address)
	t.set("operations.listen", t.take("http.debug.addr"))
	t.set("shutdown-timeout", duration(t.take("http.draintimeout")))
	if public, err := url.Parse(t.keys["http.host"]); err == nil && public.Host != "" {
		t.take("http.host")
		t.set("registry.public-url", public.Scheme+"://"+public.Host)
	}
}

// duration adds the unit that docker-registry assumes. Zero becomes empty.
func duration(text string) string {
	switch {
	case strings.Trim(text, "0hms") == "":
		return ""
	case strings.Trim(text, "0123456789") == "":
		return text + "ns"
	}
	return text
}

func (t *translation) tls() {
	switch {
	case t.keys["http.tls.certificate"] != "":
		t.set("registry.tls.cert", t.take("http.tls.certificate"))
		t.set("registry.tls.key", t.take("http.tls.key"))
	case len(t.within("http.tls.letsencrypt")) > 0:
		hosts := t.takeAll("http.tls.letsencrypt.hosts")
		if len(hosts) == 0 {
			t.note("http.tls.letsencrypt.hosts", "it is missing: add the registry's names as registry.tls.acme.domains")
		}
		t.set("registry.tls.acme.domains", hosts)
		t.set("registry.tls.acme.email", t.take("http.tls.letsencrypt.email"))
		t.set("registry.tls.acme.directory", t.take("http.tls.letsencrypt.directoryurl"))
	default:
		t.set("registry.plain-http", true)
		return
	}
	if file := t.take("http.tls.clientcas.0"); file != "" {
		t.set("registry.tls.client-ca", file)
		t.note("http.tls.clientcas", "a certificate logs in the user that it names; clients without one can use a password")
	}
}

func (t *translation) headers() {
	t.set("registry.cors-origins", t.takeAll("http.headers.access-control-allow-origin"))
	t.takeAll("http.headers.x-content-type-options") // always sent
	var lines []string
	for _, name := range t.children("http.headers") {
		line := textproto.CanonicalMIMEHeaderKey(name) + ": " + strings.Join(t.takeAll("http.headers."+name), ", ")
		if _, err := headers.ParseOwn([]string{line}); err != nil {
			t.note("http.headers."+textproto.CanonicalMIMEHeaderKey(name), "atoll sets this header itself where it applies")
			continue
		}
		lines = append(lines, line)
	}
	t.set("registry.headers", lines)
}

func (t *translation) log() {
	t.set("log.level", strings.ToLower(cmp.Or(t.take("log.level"), t.take("loglevel"))))
	if format := map[string]string{"text": "console", "json": "json"}[t.keys["log.formatter"]]; format != "" {
		t.take("log.formatter")
		t.set("log.format", format)
	}
}

func (t *translation) proxy() {
	remote, err := url.Parse(t.keys["proxy.remoteurl"])
	if err != nil || remote.Host == "" {
		return
	}
	t.take("proxy.remoteurl")
	words := []string{"upstream", "add", strings.TrimPrefix(remote.Hostname(), "registry-1."), remote.Scheme + "://" + remote.Host + remote.Path, "--default"}
	if user := t.take("proxy.username"); user != "" {
		t.take("proxy.password")
		words = append(words, "--user", user, "--password-file", "FILE")
	}
	t.command(words...)
}

var notInNames = regexp.MustCompile(`[^a-z0-9]+`)

// notifications leaves out URLs and the values of headers, which often are secrets.
func (t *translation) notifications() {
	for _, number := range t.children("notifications.endpoints") {
		at := "notifications.endpoints." + number
		ignored := t.takeAll(at + ".ignore.actions")
		actions := slices.DeleteFunc([]string{"push", "delete", "mount", "pull"}, func(action string) bool { return slices.Contains(ignored, action) })
		if isOn(t.take(at+".disabled")) || len(actions) == 0 {
			t.takeAll(at)
			t.note(at, "it got no events")
			continue
		}
		t.take(at + ".url")
		name := strings.Trim(notInNames.ReplaceAllString(strings.ToLower(t.take(at+".name")), "-"), "-")
		words := []string{"webhook", "add", cmp.Or(name, "NAME"), "URL", "--actions", strings.Join(actions, ",")}
		for _, header := range t.children(at + ".headers") {
			words = append(words, "--header", textproto.CanonicalMIMEHeaderKey(header)+"=VALUE")
		}
		t.takeAll(at + ".headers")
		t.command(words...)
	}
}
