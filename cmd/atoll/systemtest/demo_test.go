package systemtest

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html"
	"net/url"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
)

// demo is a cluster of 'atoll dev --demo', whose clients are logged in.
type demo struct {
	*devCluster
	password string
	// plain are the flags that oras and helm need to push.
	plain []string
}

// TestDemo runs each form of pull command that pages show, as they show it, with TLS and logins and without.
func TestDemo(t *testing.T) {
	besideOthers(t)
	needtest.Programs(t, "curl", "podman", "helm", "oras", "cosign")
	requireDocker(t)
	for _, auth := range []bool{true, false} { // in turn, since both have the same images, and there is one Docker engine
		t.Run(fmt.Sprint("auth=", auth), func(t *testing.T) {
			d := startDemo(t, auth)
			d.pushMore(t)
			run := map[string]bool{}
			for _, name := range d.samples(t) {
				for _, line := range d.pullAll(t, name) {
					run[line] = true
				}
			}
			for _, repository := range []string{"shop/worker", "shop/charts/shop", "ml/support-assistant"} {
				if lines := d.pullCommands(t, "repository?name="+repository); !slices.ContainsFunc(lines, func(line string) bool { return run[line] }) {
					t.Errorf("the page of %s has other commands than those of its images: %q", repository, lines)
				}
			}
			if auth {
				d.checkContents(t)
			}
			d.stop()
		})
	}
}

func startDemo(t *testing.T, auth bool) *demo {
	t.Helper()
	d, home := &demo{plain: []string{"--plain-http"}}, t.TempDir()
	if !auth {
		d.devCluster = startDev(t, t.TempDir(), "--demo", "--auth=false", "--nodes=1")
	} else {
		d.devCluster, d.plain = startDev(t, t.TempDir(), "--demo"), nil
		d.password = shownPassword.FindStringSubmatch(d.out.String())[1]
		authority := filepath.Join(d.dir, "registry", "trust", "ca.crt")
		setenv(t, "SSL_CERT_FILE", authority)
		setenv(t, "CURL_CA_BUNDLE", authority)
	}
	logins := filepath.Join(home, "config.json")
	filetest.Write(t, logins, fmt.Sprintf(`{"auths":{%q:{"auth":%q}}}`, d.host(""), base64.StdEncoding.EncodeToString([]byte("ben:"+d.password))))
	// Commands run as they are shown, so their settings come from the environment.
	filetest.Write(t, filepath.Join(home, "storage.conf"), fmt.Sprintf("[storage]\ndriver = \"vfs\"\ngraphroot = %q\nrunroot = %q\n", home+"/root", home+"/run"))
	filetest.Write(t, filepath.Join(home, "containers.conf"),
		fmt.Sprintf("[engine]\nlock_type = \"file\"\nevents_logger = \"none\"\ncgroup_manager = \"cgroupfs\"\ntmp_dir = %q\n", home+"/tmp"))
	for name, value := range map[string]string{
		"DOCKER_CONFIG": home, "REGISTRY_AUTH_FILE": logins, "HELM_REGISTRY_CONFIG": logins, "HELM_CACHE_HOME": home, "XDG_RUNTIME_DIR": home,
		"CONTAINERS_STORAGE_CONF": home + "/storage.conf", "CONTAINERS_CONF": home + "/containers.conf", "COSIGN_PASSWORD": "", "TUF_MIRROR": "file://" + home, "TUF_ROOT": home,
	} {
		setenv(t, name, value)
	}
	return d
}

// shell runs a line in a folder.
func shell(t *testing.T, dir string, line ...string) string {
	t.Helper()
	return command(t, "sh", "-c", `cd "$0" && `+strings.Join(line, " "), dir)
}

// pushMore has real clients push what the demo lacks.
func (d *demo) pushMore(t *testing.T) {
	dir, host, plain := t.TempDir(), d.host(""), strings.Join(d.plain, " ")
	shell(t, dir, "helm create till && helm package till --version 2.0.0-rc.1+build.7 && helm push till-*.tgz oci://"+host+"/shop/charts", plain)
	shell(t, dir, "oras tag "+host+"/shop/charts/till:2.0.0-rc.1_build.7 latest", plain)
	shell(t, dir, "echo weights > a.safetensors && oras push "+host+"/shop/model:1 a.safetensors till/values.yaml", plain)
	filetest.Write(t, filepath.Join(dir, "bom.json"), `{"bomFormat":"CycloneDX","specVersion":"1.6","components":[{"name":"musl"}]}`)
	attest := "cosign attest --key cosign.key --predicate bom.json --use-signing-config=false --tlog-upload=false --new-bundle-format=false " + host + "/shop/worker:latest --type"
	shell(t, dir, "cosign generate-key-pair &&", attest, "cyclonedx &&", attest, "https://example.com/review")
}

// samples are artifacts of every kind, for which pages show every form of command.
func (d *demo) samples(t *testing.T) []string {
	names := []string{
		"shop/worker:0.9.12", "shop/worker:latest", "shop/charts/shop:1.4.0", "shop/charts/till:2.0.0-rc.1_build.7", "shop/charts/till:latest",
		"ml/support-assistant:q4", "ml/support-assistant:latest", "shop/model:1", "shop/sboms/till:5.1.0", "tools/shopctl:1.8.0",
		"shop/web@" + d.image(t, "shop/web:2.4.1").Digest,
	}
	for _, name := range []string{"shop/web:2.4.1", "platform/postgres:17", "shop/worker:latest"} {
		var referrers api.List[contents.Referrer]
		d.ask(t, "/referrers?"+imageQuery(name), &referrers)
		for _, referrer := range referrers.Items {
			names = append(names, name[:strings.IndexByte(name, ':')]+"@"+referrer.Digest)
		}
	}
	var kinds []string
	for _, name := range names {
		kinds = append(kinds, d.image(t, name).Kind)
	}
	const want = "attestation attestation chart chart chart files image image image model model model sbom sbom signature signature"
	if slices.Sort(kinds); strings.Join(kinds, " ") != want {
		t.Fatalf("the kinds are %q, want %q", kinds, want)
	}
	return names
}

func imageQuery(name string) string {
	i := strings.IndexAny(name, ":@")
	return url.Values{"repository": {name[:i]}, "reference": {name[i+1:]}}.Encode()
}

func (d *demo) get(t *testing.T, path string) string {
	t.Helper()
	return command(t, "curl", "--silent", "--show-error", "--fail", "--user", "ben:"+d.password, d.file().Registry+path)
}

func (d *demo) ask(t *testing.T, path string, into any) {
	t.Helper()
	if err := json.Unmarshal([]byte(d.get(t, api.Prefix+path)), into); err != nil {
		t.Fatal(err)
	}
}

func (d *demo) image(t *testing.T, name string) (image contents.Image) {
	t.Helper()
	d.ask(t, "/image?"+imageQuery(name), &image)
	return image
}

var pullCommand = regexp.MustCompile(`<code>([a-z]+ (?:pull|copy|blob) [^<]*)</code>`)

func (d *demo) pullCommands(t *testing.T, page string) (lines []string) {
	t.Helper()
	for _, match := range pullCommand.FindAllStringSubmatch(d.get(t, "/ui/"+page), -1) {
		lines = append(lines, html.UnescapeString(match[1]))
	}
	if len(lines) == 0 {
		t.Fatalf("%s shows no command", page)
	}
	return lines
}

// pullAll runs the commands on an artifact's page, checks what has arrived, and returns them.
func (d *demo) pullAll(t *testing.T, name string) []string {
	image, lines := d.image(t, name), d.pullCommands(t, "image?"+imageQuery(name))
	for _, line := range lines {
		dir := t.TempDir()
		shell(t, dir, line)
		if words := strings.Fields(line); image.Kind == "image" {
			id := command(t, words[0], "image", "inspect", "--format={{.Id}}", words[2])
			command(t, words[0], "image", "rm", words[2])
			native := image.Platforms[max(0, slices.IndexFunc(image.Platforms, func(p contents.Platform) bool { return p.Name == "linux/"+runtime.GOARCH }))]
			if !strings.HasSuffix(native.ConfigDigest, id) && id != image.Digest { // The second is how containerd's store names images.
				t.Errorf("%s has brought %s, want %s", line, id, native.ConfigDigest)
			}
			continue
		}
		arrived := digestsBelow(t, dir)
		for _, file := range image.Artifact.Files {
			if !arrived[file.Digest] {
				t.Errorf("%s has not brought %s", line, file.Name)
			}
		}
		if len(image.Artifact.Files) == 0 || image.Artifact.Problems != nil {
			t.Errorf("%s: %+v", name, image.Artifact)
		}
	}
	t.Logf("%s: %q", image.Kind, lines)
	return lines
}

func digestsBelow(t *testing.T, dir string) map[string]bool {
	t.Helper()
	digests := map[string]bool{}
	for _, content := range filetest.Tree(t, dir) {
		digests[digest.FromString(content).String()] = true
	}
	return digests
}

// checkContents checks that the demo is what it claims to be.
func (d *demo) checkContents(t *testing.T) {
	host, atoll := d.host(""), program(t, "atoll")
	key := []string{"--insecure-ignore-tlog", "--key", filepath.Join(d.dir, "demo.pub")}
	command(t, slices.Concat([]string{"cosign", "verify", host + "/shop/web:2.4.0"}, key)...)
	command(t, slices.Concat([]string{"cosign", "verify", host + "/platform/postgres:17"}, key)...)
	command(t, slices.Concat([]string{"cosign", "verify-attestation", "--type=spdxjson", host + "/shop/web:2.4.1"}, key)...)
	for want, out := range map[string]string{
		"image: " + host + "/shop/web:2.4.1": command(t, "helm", "template", "oci://"+host+"/shop/charts/shop", "--version=1.4.0", "--kube-version=1.33.0"),
		"% of its quota":                     command(t, atoll, "project", "show", "payments", "--data="+d.dir),
		"deleted":                            command(t, atoll, "tag", "history", "shop/web:new-checkout", "--data="+d.dir),
		"shop/worker":                        command(t, atoll, "gate", "report", "--data="+d.dir),
		"Ask Ben":                            d.get(t, "/ui/repository?name=shop/web"),
		"replicaCount":                       d.image(t, "shop/charts/till:latest").Artifact.Values,
	} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is not in:\n%s", want, out)
		}
	}
	addresses := regexp.MustCompile(`(?m)^  https://[^/]*(/ui/\S*)$`).FindAllStringSubmatch(d.out.String(), -1)
	if len(addresses) == 0 {
		t.Errorf("dev does not say where to look:\n%s", d.out)
	}
	for _, address := range addresses {
		command(t, "curl", "--silent", "--show-error", "--fail", "--user", "admin:"+d.password, d.file().Registry+address[1])
	}
}
