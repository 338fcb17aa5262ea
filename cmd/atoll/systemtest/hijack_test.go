package systemtest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// hijackScene is a cluster with TLS, logins and an edge, which caches a docker-registry as hub.
type hijackScene struct {
	t *testing.T
	// hub is the upstream's host, and hosts are those of the cluster and of its edge.
	hub, data, authority string
	hosts                []string
	containerd           cri.ImageServiceClient
	login                *cri.AuthConfig
}

func startHijackScene(t *testing.T) *hijackScene {
	images, daemon := startContainerd(t)
	c := startDev(t, t.TempDir(), "--nodes=3", "--edges=1", "--auth")
	s := &hijackScene{
		t: t, hub: withoutScheme(startReference(t)), data: c.dir, authority: filepath.Join(c.dir, "registry", "trust", "ca.crt"),
		hosts: []string{c.host(""), withoutScheme(c.file().Edges[0].Registry)}, containerd: images,
		login: &cri.AuthConfig{Username: "admin", Password: shownPassword.FindStringSubmatch(c.out.String())[1]},
	}
	setenv(t, "DOCKER_CONFIG", t.TempDir())
	setenv(t, "HELM_REGISTRY_CONFIG", t.TempDir()+"/config.json")
	setenv(t, "SSL_CERT_FILE", s.authority)
	for _, host := range s.hosts {
		s.crane("auth", "login", host, "--username", s.login.Username, "--password", s.login.Password)
		dir := filepath.Join(daemon, "certs.d", host)
		must(t, os.MkdirAll(dir, 0o700))
		must(t, os.WriteFile(dir+"/hosts.toml", fmt.Appendf(nil, "server = %q\nca = %q\n[host]\n", "https://"+host, s.authority), 0o600))
	}
	s.atoll("upstream add hub --ttl 0 http://" + s.hub)
	return s
}

func (s *hijackScene) atoll(line string) string {
	s.t.Helper()
	return command(s.t, slices.Concat([]string{program(s.t, "atoll")}, strings.Fields(line), []string{"--data", s.data})...)
}

func (s *hijackScene) crane(args ...string) string {
	s.t.Helper()
	return command(s.t, append([]string{program(s.t, "crane")}, args...)...)
}

// publish pushes a new image to the upstream under some tags of tool.
func (s *hijackScene) publish(tags ...string) string {
	digest := cranePush(s.t, s.hub, "tool:"+tags[0], makeImage(s.t, 1000)).digest
	s.retag(digest, tags...)
	return digest
}

func (s *hijackScene) retag(digest string, tags ...string) {
	for _, tag := range tags {
		s.crane("tag", s.hub+"/tool@"+digest, tag)
	}
}

func (s *hijackScene) publishChart(version string) {
	dir := s.t.TempDir()
	must(s.t, os.WriteFile(dir+"/Chart.yaml", []byte("apiVersion: v2\nname: chart\nversion: "+version), 0o600))
	command(s.t, "helm", "package", dir, "--destination", dir)
	command(s.t, "helm", "push", "--plain-http", dir+"/chart-"+version+".tgz", "oci://"+s.hub+"/charts")
}

// wantPulls has docker and containerd pull tags from the cluster and from the edge. An empty digest stands for a refusal.
func (s *hijackScene) wantPulls(repository, digest string, tags ...string) {
	t := s.t
	t.Helper()
	for _, host := range s.hosts {
		for _, tag := range tags {
			image := &cri.ImageSpec{Image: host + "/" + repository + ":" + tag}
			said, dockerErr := tryCommand(t, "docker", "pull", image.Image)
			_, _ = tryCommand(t, "docker", "rmi", image.Image) // It may have been refused.
			_, err := s.containerd.PullImage(t.Context(), &cri.PullImageRequest{Image: image, Auth: s.login})
			has, _ := s.containerd.ImageStatus(t.Context(), &cri.ImageStatusRequest{Image: image}) // Its digest is checked below.
			refused := digest == ""
			if (dockerErr != nil) != refused || (err != nil) != refused || !strings.Contains(said, digest) || !strings.Contains(has.String(), digest) {
				t.Fatalf("%s, want %q: docker says %s, and containerd %v, %v", image.Image, digest, said, has, err)
			}
		}
	}
}

func (s *hijackScene) wantChart(version string) {
	s.t.Helper()
	for _, host := range s.hosts {
		said := command(s.t, "helm", "show", "chart", "oci://"+host+"/hub/charts/chart", "--version=^1", "--username=admin", "--password="+s.login.Password)
		if !strings.Contains(said, "version: "+version) {
			s.t.Fatalf("helm has chosen %s, want %s", said, version)
		}
	}
}

func (s *hijackScene) awaitListed(list, digest string) {
	s.t.Helper()
	proctest.Eventually(s.t, proctest.ReadyTimeout, digest+" is "+list, func() bool { return strings.Contains(s.atoll("upstream "+list), digest) })
}

func TestHijackedUpstream(t *testing.T) {
	besideOthers(t)
	needtest.Programs(t, "docker-registry", "helm")
	requireDocker(t)
	s := startHijackScene(t)
	five, added := []string{"1", "2", "3", "4", "5"}, []string{"6", "7"}
	good, old := s.publish(five...), cranePush(t, s.hub, "old:1", makeImage(t, 1000)).digest
	s.publishChart("1.0.0")
	s.wantPulls("hub/tool", good, five...)
	s.wantPulls("hub/old", old, "1")
	s.wantChart("1.0.0")

	s.atoll("upstream change hub --min-age 3d")
	bad := s.publish(slices.Concat(five, added)...)
	s.publishChart("1.0.1")
	s.wantPulls("hub/tool", good, five...)
	s.wantPulls("hub/tool", "", added...)
	s.wantChart("1.0.0")
	s.crane("delete", s.hub+"/tool@"+bad)
	s.crane("delete", s.hub+"/charts/chart@"+craneDigest(t, s.hub, "charts/chart:1.0.1"))
	s.crane("delete", s.hub+"/old@"+old)
	s.retag(good, "1", "2")

	s.atoll("upstream change hub --min-age 2s") // This ends the delay.
	s.publishChart("1.1.0")
	s.awaitListed("withdrawn", bad)
	s.awaitListed("withdrawn", old)
	s.wantPulls("hub/tool", good, five...)
	s.wantPulls("hub/tool", "", added...)
	s.wantPulls("hub/old", old, "1")
	update := s.publish("1")
	proctest.Eventually(t, proctest.ReadyTimeout, "the updates arrive", func() bool {
		return craneDigest(t, s.hosts[1], "hub/tool:1") == update && s.crane("ls", s.hosts[0]+"/hub/charts/chart") == "1.0.0\n1.1.0"
	})
	s.wantChart("1.1.0")
	s.atoll("upstream change hub --min-age 3d")
	fix := s.publish("1")
	s.wantPulls("hub/tool", update, "1")
	s.atoll("gate except hub/tool:1 --ttl 1h --reason fix")
	s.wantPulls("hub/tool", fix, "1")

	s.atoll("upstream change hub --min-age 0")
	s.login = &cri.AuthConfig{Username: "host", Password: s.atoll("robot add host --pull **")}
	bad = s.publish("1")
	s.wantPulls("hub/tool", bad, "1")
	layer := t.TempDir() + "/layer.tar"
	writeLayer(t, layer, "app", 100)
	s.crane("append", "--base", s.hosts[0]+"/hub/tool:1", "-f", layer, "-t", s.hosts[0]+"/team/app:1")
	if trace := s.atoll("image trace " + bad); !regexp.MustCompile(`(?s)robot:host.*team/app:1`).MatchString(trace) || !strings.Contains(trace, "user:admin") {
		t.Errorf("the trace is\n%s", trace)
	}
	s.atoll("gate ban --with-derived --reason hijacked " + bad)
	s.wantPulls("hub/tool", "", "1")
	s.wantPulls("team/app", "", "1")
}
