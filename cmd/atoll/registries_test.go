package main

import (
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/crypto/bcrypt"

	"github.com/atollregistry/atoll/consensus/util/certtest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/settings"
)

var distribution = flag.String("distribution", "docker-registry", "the `PROGRAM` of the distribution project that TestRealRegistry runs")

// release is an index of two platforms, with a signature of each kind.
type release struct {
	index, referrers    v1.Descriptor
	amd64, arm64        registrytest.Image
	referrer, signature registrytest.Image
}

func addRelease(r *registrytest.Registry, name string) (added release) {
	added.amd64, added.arm64 = r.Image(name, "", registrytest.Layer("amd64", layerBytes)), r.Image(name, "", registrytest.Layer("arm64", 1000))
	added.index = r.Index(name, "v1", added.amd64.For("linux/amd64"), added.arm64.For("linux/arm64/v8"))
	added.referrer = r.Referrer(name, added.index, "application/example", []byte("signed"))
	added.referrers = r.Index(name, "sha256-"+added.index.Digest.Encoded(), added.referrer.Descriptor)
	added.signature = r.Image(name, cosignTag(added.index.Digest.String()), []byte("signature"))
	r.Tag(name, "v2", added.index.Digest)
	return added
}

// servesRelease pulls all of a release.
func (s *site) servesRelease(repository string, r release) {
	s.t.Helper()
	path := "/v2/" + repository
	s.has("the tags", s.http(200, "GET", path+"/tags/list", ""), `"v1"`, `"v2"`, ".sig")
	s.has("the index", s.http(200, "GET", path+"/manifests/v2", ""), r.index.Digest.String(), "Content-Type:["+v1.MediaTypeImageIndex)
	s.has("its referrers", s.http(200, "GET", path+"/referrers/"+r.index.Digest.String(), ""), r.referrer.Digest.String())
	s.has("those of a platform", s.http(200, "GET", path+"/referrers/"+r.amd64.Digest.String(), ""), `"manifests":[]`)
	s.serves(repository, cosignTag(r.index.Digest.String()), r.signature.Digest.String())
	for _, image := range []registrytest.Image{r.amd64, r.arm64, r.referrer} {
		layer := image.Layers[0]
		s.has("a layer's size", s.http(200, "HEAD", path+"/blobs/"+layer.Digest.String(), ""), fmt.Sprintf("Content-Length:[%d]", layer.Size))
		for _, content := range []nodetest.Acked{{Digest: image.Digest.String(), Manifest: true}, {Digest: layer.Digest.String()}} {
			content.Repository = repository
			if err := s.Members[0].Read(content); err != nil {
				s.t.Error(err)
			}
		}
	}
}

// loginFlags are those for a registry where ann has the password s3cret.
func loginFlags(t *testing.T, ca string) string {
	t.Helper()
	return " --user ann --password-file " + filetest.Temp(t, "s3cret") + " --ca " + filetest.Temp(t, ca)
}

// readsFrom caches, imports and mirrors the release in a registry's repository team/app, each below a name of its own.
func (s *site) readsFrom(address, login, name string, r release) {
	s.t.Helper()
	s.atoll("upstream add " + name + " --repositories ** " + address + login)
	s.atoll("upstream check "+name+" team/app:v1", "TLS ok", "login ok accepted for ann", "blob ok", "the image has")
	s.servesRelease(name+"/team/app", r)
	s.http(404, "GET", "/v2/"+name+"/team/app/manifests/typo", "")

	s.atoll("image import " + address + login + " --repositories team/app --prefix imported/" + name + "/")
	s.servesRelease("imported/"+name+"/team/app", r)

	s.atoll("mirror add " + name + " --from " + address + login + " --repositories team/app --prefix mirrored/" + name)
	s.atoll("mirror check "+name, "tags ok", "blob ok")
	s.atoll("mirror run "+name, "faults: 0")
	s.servesRelease("mirrored/"+name+"/team/app", r)
	s.atoll("mirror remove " + name)
	s.atoll("status", "!upstream "+name)
}

// holdRelease gives the site a release in two repositories, so that a mirror of both mounts its layers.
func (s *site) holdRelease() release {
	s.t.Helper()
	plain := registrytest.New(s.t, registrytest.Options{})
	addRelease(plain, "team/copy")
	r := addRelease(plain, "team/app")
	s.atoll("image import " + plain.URL)
	return r
}

func TestProfilesOfRegistries(t *testing.T) {
	s := startSite(t, 1)
	r := s.holdRelease()
	for _, profile := range registrytest.Profiles() {
		t.Run(profile, func(t *testing.T) {
			s := &site{Cluster: s.Cluster, t: t}
			other := registrytest.New(t, registrytest.Options{Profile: profile, TLS: true, User: "ann", Password: "s3cret"})
			login, name := loginFlags(t, other.CA), strings.ToLower(strings.ReplaceAll(profile, " ", "-"))
			s.atoll("mirror add out --repositories team/** --to " + other.URL + login)
			if profile == "ECR" {
				s.refused("mirror check out", "The repository does not exist")
				other.Create("team/app")
				other.Create("team/copy")
			}
			s.atoll("mirror check out", "push ok")
			s.atoll("mirror run out", "faults: 0")
			s.atoll("mirror remove out")
			if !other.Has("team/copy", "blobs", r.amd64.Layers[0].Digest.String()) || !other.Has("team/copy", "manifests", r.referrer.Digest.String()) {
				t.Error("the second repository lacks a part of the release")
			}
			s.readsFrom(other.URL, login, name, r)
		})
	}
}

// startDistribution runs the real registry with TLS and a password file.
func startDistribution(s *site) (address, ca string) {
	t := s.t
	program := *distribution
	needtest.Programs(t, program)
	listener, err := net.Listen("tcp", strings.Split(s.Members[0].Config.Registry.Listen, ":")[0]+":0") // No other test uses this address.
	if err != nil {
		t.Fatal(err)
	}
	host := listener.Addr().String()
	_ = listener.Close()
	certificate := certtest.Issue(&x509.Certificate{IPAddresses: []net.IP{listener.Addr().(*net.TCPAddr).IP}}, nil)
	cert, key := certtest.PEM(certificate), certtest.KeyPEM(certificate)
	hash, err := bcrypt.GenerateFromPassword([]byte("s3cret"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	server := exec.CommandContext(t.Context(), program, "serve", filetest.Temp(t, fmt.Sprintf(`version: 0.1
storage: {filesystem: {rootdirectory: %s}}
http: {addr: %q, tls: {certificate: %s, key: %s}}
auth: {htpasswd: {realm: test, path: %s}}
`, t.TempDir(), host, filetest.Temp(t, cert), filetest.Temp(t, key), filetest.Temp(t, "ann:"+string(hash)))))
	server.Env = []string{"OTEL_TRACES_EXPORTER=none"}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() }) // It was killed.
	s.Eventually(nodetest.FormTimeout, "the registry listens", func() error {
		conn, err := tls.Dial("tcp", host, &tls.Config{InsecureSkipVerify: true})
		if err == nil {
			err = conn.Close()
		}
		return err
	})
	return "https://" + host, cert
}

func TestRealRegistry(t *testing.T) {
	s := startSite(t, 1)
	address, ca := startDistribution(s)
	r, login := s.holdRelease(), loginFlags(t, ca)
	s.atoll("mirror add partly --repositories team/app --tags v1 --prefix partly --platforms linux/amd64 --to " + address + login)
	s.refused("mirror run partly", "fault")
	s.atoll("mirror show partly", "the target refuses the incomplete index")
	s.atoll("mirror remove partly")

	s.atoll("mirror add out --repositories team/** --to " + address + login)
	s.atoll("mirror check out", "push ok")
	s.atoll("mirror run out", "faults: 0")
	s.atoll("mirror remove out")
	s.readsFrom(address, login, "real", r)
}

func TestOnlySomePlatforms(t *testing.T) {
	s := startSite(t, 1)
	source := registrytest.New(t, registrytest.Options{})
	r := addRelease(source, "app")
	arm, ofArm64 := r.arm64.Digest.String(), source.Image("app", cosignTag(r.arm64.Digest.String()), []byte("arm64 signed"))
	source.Index("app", "windows", source.Image("app", "", []byte("windows")).For("windows/amd64"))
	hasOnlyAmd64 := func(repository string) {
		t.Helper()
		s.serves(repository, "v1", r.index.Digest.String())
		s.serves(repository, r.referrer.Digest.String(), r.referrer.Digest.String())
		s.http(200, "GET", "/v2/"+repository+"/blobs/"+r.amd64.Layers[0].Digest.String(), "")
		for _, absent := range []string{arm, ofArm64.Digest.String(), "windows"} {
			s.http(404, "GET", "/v2/"+repository+"/manifests/"+absent, "")
		}
	}
	s.refused("image import "+source.URL+" --platforms amd64", `"amd64" is not a platform`)
	s.atoll("image import "+source.URL+" --platforms Linux/x86_64 --as imported", "excluded app:windows", "!partial")
	hasOnlyAmd64("imported")
	s.atoll("mirror add m --repositories app --platforms linux/amd64 --from "+source.URL, "for linux/amd64")
	s.atoll("mirror run m", "faults: 0", "none of the chosen platforms")
	hasOnlyAmd64("app")
	if n := source.Count(arm + "|" + r.arm64.Layers[0].Digest.String()); n > 0 {
		t.Errorf("the other platform was asked for %d times", n)
	}

	s.atoll("mirror change m --platforms linux/amd46")
	s.refused("mirror check m", "it has linux/amd64, linux/arm64/v8")
	s.atoll("mirror change m --platforms linux/amd64 --on-change")
	s.refused("mirror check m", `"events" has failed`)
	s.atoll("mirror change m --on-change=false --platforms all", "!for linux")
	s.atoll("mirror run m")
	s.servesRelease("app", r)

	// A backup has untagged manifests, which come along unless they belong to another platform.
	folder := filepath.Join(t.TempDir(), "backup")
	s.atoll("backup --blobs --to " + folder)
	s.atoll("image import " + folder + " --repositories app --as unpacked --platforms linux/amd64")
	hasOnlyAmd64("unpacked")
}

func TestPasswordsThatAreRenewed(t *testing.T) {
	folder := t.TempDir()
	s := startSite(t, 1, func(cfg *settings.Config) { cfg.PasswordFolder, cfg.Auth.EverybodyOperates = folder, true })
	other := registrytest.New(t, registrytest.Options{Profile: "ECR", User: "AWS", Password: "first"})
	write := func(password string) {
		t.Helper()
		filetest.Write(t, filepath.Join(folder, "ecr"), password)
	}
	add := "upstream add ecr " + other.URL + " --ttl 0 --repositories ** --user AWS --node-password-file "
	s.refused(add+"ecr", "node n1 can't read the password: its password-folder has no file ecr")
	for _, path := range []string{"../n1/node.json", "/etc/hostname", "..", `a\b`} {
		s.refused(add+path, "and no path")
	}
	write("first\n")
	s.atoll(add + "ecr")
	s.atoll("mirror add ecr --repositories app --user AWS --node-password-file ecr --from " + other.URL)
	for i, password := range []string{"first", "second", "second"} {
		other.SetPassword(password)
		if write(password); i == 2 {
			write("") // as while a shell rewrites it
		}
		image := other.Image("app", "v1", []byte{byte(i)}).Digest.String()
		s.awaitImage("ecr/app", "v1", image)
		if i < 2 { // Each run that is asked for begins anew.
			s.atoll("mirror run ecr")
			s.serves("app", "v1", image)
		}
	}
	write("stale")
	s.refused("upstream check ecr app:v1", `"login" has failed: 403 Forbidden (Your authorization token has expired.)`)
	s.refused("upstream check ecr app:v1", "in the file ecr, written")
	s.refused("upstream change ecr --url http://other.test", "give it again")
	s.refused("mirror change ecr --from http://other.test", "give it again")
	s.has("the page", s.submit(200, "upstreams", "do=check&name=ecr&image=app"), "A step fails", "token has expired", "!stale")
	write("second")
	s.has("the page", s.submit(200, "mirror?name=ecr", "do=check"), "Every step works")
	s.atoll("upstream change ecr --no-login")
	s.atoll("upstream list --json", "!node_password_file")
}

func TestChecksNameTheStepThatFails(t *testing.T) {
	s := startSite(t, 1)
	other := registrytest.New(t, registrytest.Options{Profile: "Docker Hub", TLS: true, User: "ann", Password: "s3cret"})
	other.Image("app", "latest", []byte("layer"))
	gone, site := httptest.NewServer(nil), httptest.NewServer(http.NotFoundHandler())
	blocked := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	portal := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, "<html>Log in") }))
	defer portal.Close()
	defer site.Close()
	defer blocked.Close()
	gone.Close()
	login, fails := loginFlags(t, other.CA), func(name, step string, says ...string) {
		t.Helper()
		_, err := s.try("upstream check " + name + " app")
		s.has(name, fmt.Sprint(err), append(says, `"`+step+`" has failed`, "!secret")...)
	}
	for name, settings := range map[string]string{
		"typo": "https://no..name", "down": gone.URL, "site": site.URL, "untrusted": other.URL, "plain": strings.Replace(other.URL, "https", "http", 1),
		"wrong": other.URL + strings.Replace(login, "ann", "bob", 1), "right": other.URL + login, "portal": portal.URL,
	} {
		s.atoll("upstream add " + name + " --repositories ** " + settings)
	}
	fails("typo", "DNS", "no..name")
	fails("down", "connection", gone.Listener.Addr().String())
	fails("untrusted", "TLS", "give its CA")
	fails("site", "registry", "no registry answers")
	fails("portal", "manifest", "a web page")
	s.http(502, "GET", "/v2/portal/app/manifests/latest", "")
	s.atoll("status", "upstream portal fails")
	fails("plain", "registry", "https://")
	fails("wrong", "login", "its token service 127.0.0.1:", "incorrect username")
	s.refused("upstream check right app:typo", `"manifest" has failed`)
	s.refused("upstream check right https://example.net/app", "without a host")

	mend := other.On("/blobs/", registrytest.Status(http.StatusTemporaryRedirect, "Location", blocked.URL+"/blob?signature=secret"))
	fails("right", "blob", blocked.Listener.Addr().String()+", to which it redirects: 403", "!login")
	s.has("a pull", s.http(502, "GET", "/v2/right/app/blobs/"+nodetest.Digest([]byte("layer")), ""), blocked.Listener.Addr().String())
	s.atoll("status", "upstream right fails", blocked.Listener.Addr().String())
	mend()
	s.atoll("upstream check right right/app", "blob ok")
}

func TestMirrorShowsThatItWaits(t *testing.T) {
	needtest.Slow(t, "waits until the mirror records its progress")
	s := startSite(t, 1)
	source := registrytest.New(t, registrytest.Options{})
	source.On("", registrytest.Status(http.StatusTooManyRequests, "Retry-After", "3000"))
	s.atoll("mirror add m --repositories app --from " + source.URL)
	s.awaitOutput("mirror show m", "rate limit asks")
	s.atoll("status", "mirror m waits for")
	if n := source.Count(""); n != 1 {
		t.Errorf("the source was asked %d times", n)
	}
}
