package web

import (
	"net/http"
	"net/netip"
	"regexp"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/listener/proxies"
)

// command is a line by which a program gets an artifact. A test runs each with its program, so pages show none for other programs.
type command struct{ Program, Line string }

// hostLetters are what names and addresses of hosts are made of.
const hostLetters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-:[]"

// plainHost returns the registry's name as the reader has it. People paste commands into a shell, so nothing in them may need quotes:
// the grammar of names sees to that, and for a host that is not plain there are no commands.
func plainHost(r *http.Request) string {
	host := api.ClientOf(r.Context()).Host
	if strings.Trim(host, hostLetters) != "" {
		return ""
	}
	return host
}

// endpoint is how the reader's programs reach the registry.
type endpoint struct {
	// host is empty if no command can name it.
	host string
	// plainHTTP says that there is no TLS, which most programs must be told.
	plainHTTP bool
}

func endpointOf(r *http.Request) endpoint {
	return endpoint{plainHost(r), strings.HasPrefix(api.ClientOf(r.Context()).Registry(), "http://")}
}

// withoutTLS returns a flag with a space before it, if programs need it.
func (e endpoint) withoutTLS(flag string) string {
	if e.plainHTTP {
		return " " + flag
	}
	return ""
}

// fetchCommand is the line that saves one file of an artifact.
func (e endpoint) fetchCommand(repository string, file contents.ArtifactFile) []command {
	if e.host == "" {
		return nil
	}
	return []command{{"oras", "oras blob fetch " + e.host + "/" + repository + "@" + file.Digest + " --output " + file.SaveAs + e.withoutTLS("--plain-http")}}
}

// isInsecure reports whether docker must be told to allow the registry: it uses plain HTTP unasked only on this machine.
func (e endpoint) isInsecure() bool {
	host := proxies.Hostname(e.host)
	address, err := netip.ParseAddr(host)
	return e.plainHTTP && !proxies.IsLocal(host) && (err != nil || !address.IsLoopback())
}

// chartVersion matches the tags that helm takes for versions. In a tag, _ stands for +.
var chartVersion = regexp.MustCompile(`^(0|[1-9]\d*)\.(0|[1-9]\d*)\.(0|[1-9]\d*)(-[0-9A-Za-z.-]+)?(_[0-9A-Za-z.-]+)?$`)

// pullCommands are the lines by which programs get what a tag points at, the most usual one first. A tag without a name stands for
// its digest. Besides these two, it needs its Kind and Titled.
func (e endpoint) pullCommands(repository string, tag contents.Tag) []command {
	if e.host == "" {
		return nil
	}
	name := e.host + "/" + repository + "@" + tag.Digest
	byDigest := name
	if tag.Name != "" {
		name = e.host + "/" + repository + ":" + tag.Name
	}
	switch {
	case tag.Kind == "image": // docker has no flag for plain HTTP: its daemon decides.
		return []command{{"docker", "docker pull " + name}, {"podman", "podman pull " + name + e.withoutTLS("--tls-verify=false")}}
	case tag.Kind == "chart" && chartVersion.MatchString(tag.Name):
		version := strings.ReplaceAll(tag.Name, "_", "+")
		return []command{{"helm", "helm pull oci://" + e.host + "/" + repository + " --version " + version + e.withoutTLS("--plain-http")}}
	case tag.Kind == "chart":
		return []command{{"helm", "helm pull oci://" + byDigest + e.withoutTLS("--plain-http")}}
	case tag.Titled:
		return []command{{"oras", "oras pull " + name + e.withoutTLS("--plain-http")}}
	}
	// Of these, oras pull would save nothing.
	folder := repository[strings.LastIndexByte(repository, '/')+1:]
	return []command{{"oras", "oras copy " + name + " --to-oci-layout " + folder + e.withoutTLS("--from-plain-http")}}
}
