package main

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/gatewaytest/signtest"
)

// signing is a site with a folder in which cosign and notation run.
type signing struct {
	*site
	dir, proxy string
}

func (s *site) signing(t *testing.T) *signing {
	offline := httptest.NewServer(http.NotFoundHandler()) // The programs get nowhere but to loopback addresses, which bypass a proxy.
	t.Cleanup(offline.Close)
	return &signing{&site{Cluster: s.Cluster, t: t}, t.TempDir(), offline.URL}
}

func (s *signing) run(program string, args ...string) {
	s.t.Helper()
	needtest.Programs(s.t, program)
	cmd := exec.CommandContext(s.t.Context(), program, args...)
	cmd.Dir, cmd.Env = s.dir, []string{"HOME=" + s.dir, "COSIGN_PASSWORD=", "HTTPS_PROXY=" + s.proxy, "HTTP_PROXY=" + s.proxy}
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

func (s *signing) write(name, text string) string {
	s.t.Helper()
	return filetest.Write(s.t, filepath.Join(s.dir, name), text)
}

// image pushes one, and returns its name for atoll and for the programs.
func (s *signing) image(repository, tag string) (name, remote string) {
	digest, err := s.PushImage(repository, tag, [][]byte{[]byte(repository + tag)}, s.Members...)
	if err != nil {
		s.t.Fatal(err)
	}
	return repository + ":" + tag, strings.TrimPrefix(s.Members[0].URL(), "http://") + "/" + repository + "@" + digest
}

func (s *signing) cosign(verb, key string, bundle bool, args ...string) {
	s.t.Helper()
	s.run("cosign", append([]string{
		verb, "--key=" + key, "--yes", "--allow-http-registry", "--use-signing-config=false", "--tlog-upload=false", fmt.Sprint("--new-bundle-format=", bundle),
	}, args...)...)
}

func (s *signing) attach(repository string, artifacts ...signtest.Artifact) {
	s.t.Helper()
	for _, a := range artifacts {
		a.Push(s.t, http.DefaultClient, s.Members[0].URL(), repository)
	}
}

// The parts share a cluster and run in any order, so each keeps its signers to its own repositories.
func TestSigners(t *testing.T) {
	shared := startSite(t, 1)
	t.Run("cosign", func(t *testing.T) { testCosign(shared.signing(t)) })
	t.Run("kinds of keys", func(t *testing.T) { testKindsOfKeys(shared.signing(t)) })
	t.Run("notation", func(t *testing.T) { testNotation(shared.signing(t)) })
	t.Run("changes", func(t *testing.T) { testSignerChanges(shared.signing(t)) })
	t.Run("files", func(t *testing.T) { testSignersInFiles(shared.signing(t)) })
}

func testCosign(s *signing) {
	s.run("cosign", "generate-key-pair")
	s.atoll("security signer add release --repositories cosign --key "+s.dir+"/cosign.pub", "count in cosign")
	s.refused("security signer add private --key "+s.dir+"/cosign.key", "has a private key, which was not sent")
	stranger, sbom := signtest.NewKey(), s.write("sbom.json", `{"spdxVersion":"SPDX-2.3"}`)
	for format, bundle := range map[string]bool{"cosign-bundle": true, "cosign-tag": false} {
		name, remote := s.image("cosign", format)
		_, digest, _ := strings.Cut(remote, "@")
		s.cosign("attest", "cosign.key", bundle, "--type=spdxjson", "--predicate="+sbom, remote)
		s.atoll("image show "+name, "attested https://spdx.dev/Document by release", "!signed by", "!unverified")

		junk := signtest.Layer{MediaType: signtest.BundleType, Content: []byte("junk")}
		s.attach("cosign", stranger.Sign(digest), signtest.Tagged(digest, ".sig", stranger.SimpleSignature(digest)), signtest.Referrer(digest, signtest.BundleType, nil, junk))
		s.atoll("image show "+name, "signature unverified signature", "no signer of the repository has its key", "it can't be read")
		s.atoll("tag list cosign --prefix "+format, "unverified signature", "!signed by")

		s.cosign("sign", "cosign.key", bundle, remote)
		s.atoll("tag list cosign --prefix "+format, "signed by release")
		if v := s.site.printed[contents.Image]("image show " + name).Verification; len(v.Signatures) != 1 || v.Signatures[0].Format != format {
			s.t.Errorf("%s: %+v", name, v)
		}
	}
	s.has("the repository's page", s.http(200, "GET", "/ui/repository?name=cosign", ""), "Signed by release")
	s.has("the image's page", s.http(200, "GET", "/ui/image?repository=cosign&reference=cosign-tag", ""), "Signed by release", "does not count")

	s.atoll("image copy cosign:cosign-bundle elsewhere:1")
	s.atoll("tag list elsewhere", "unverified signature", "!signed by")
	s.has("the page of another repository", s.http(200, "GET", "/ui/repository?name=elsewhere", ""), "unverified signature", "!badge good", "!Signed by")
	s.has("the page of an image there", s.http(200, "GET", "/ui/image?repository=elsewhere&reference=1", ""), "unverified signature", "!Signed by")
}

func testKindsOfKeys(s *signing) {
	rsaKey, rsaErr := rsa.GenerateKey(rand.Reader, 2048)
	ecKey, ecErr := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	_, edKey, edErr := ed25519.GenerateKey(rand.Reader)
	if err := errors.Join(rsaErr, ecErr, edErr); err != nil {
		s.t.Fatal(err)
	}
	for kind, key := range map[string]any{"rsa": rsaKey, "p384": ecKey, "ed25519": edKey} {
		encoded, err := x509.MarshalPKCS8PrivateKey(key)
		if err != nil {
			s.t.Fatal(err)
		}
		s.run("cosign", "import-key-pair", "--output-key-prefix="+kind, "--key="+s.write(kind, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encoded}))))
		s.atoll("security signer add " + kind + " --repositories keys --key " + filepath.Join(s.dir, kind+".pub"))
		for _, bundle := range []bool{true, false} {
			name, remote := s.image("keys", fmt.Sprint(kind, "-", bundle))
			s.cosign("sign", kind+".key", bundle, remote)
			s.atoll("image show "+name, "signature signed by "+kind+" ")
		}
	}
}

func testNotation(s *signing) {
	s.run("notation", "cert", "generate-test", "--default", "example.com")
	s.run("notation", "cert", "generate-test", "stranger.example")
	certificates, err := filepath.Glob(s.dir + "/*/notation/localkeys/example.com.crt")
	if err != nil || len(certificates) != 1 {
		s.t.Fatalf("notation has made the certificates %q, %v", certificates, err)
	}
	s.refused("security signer add vendor --identity O=Notary --ca "+certificates[0], "at least C, ST and O")
	s.atoll("security signer add vendor --repositories notation --identity C=US,ST=WA,O=Notary --ca " + certificates[0])
	text := filetest.ReadBytes(s.t, certificates[0])
	block, _ := pem.Decode(text)
	shown := s.atoll("security signer show vendor")
	s.atoll("security signer change vendor --ca " + s.write("binary.cer", string(block.Bytes)))
	s.atoll("security signer show vendor", shown)
	for format, byTag := range map[string]bool{"jws": true, "cose": false} {
		name, remote := s.image("notation", format)
		flags := []string{"sign", "--insecure-registry", "--signature-format=" + format, fmt.Sprint("--force-referrers-tag=", byTag), remote}
		s.run("notation", append(flags, "--key=stranger.example")...)
		s.atoll("image show "+name, "unverified signature", "signer vendor has not made it")
		s.run("notation", flags...)
		s.atoll("image show "+name, "signed by vendor", "identity CN=example.com,O=Notary")
	}
	s.atoll("tag list notation --prefix sha256-", "sha256-")

	// The signature of one image is attached to another.
	holder := s.site.printed[contents.Image]("image show notation:jws").Verification.Signatures[0].Digest
	layer := s.site.printed[contents.Image]("image show notation@" + holder).Platforms[0].Layers[0]
	_, envelope, err := s.Members[0].Do("GET", "/v2/notation/blobs/"+layer.Digest, nil, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	name, remote := s.image("notation", "other")
	_, digest, _ := strings.Cut(remote, "@")
	s.attach("notation", signtest.Referrer(digest, "application/vnd.cncf.notary.signature", nil, signtest.Layer{MediaType: layer.MediaType, Content: envelope}))
	s.atoll("image show "+name, "unverified signature", "descriptor mismatch")

	s.atoll("security signer change vendor --identity C=US,ST=WA,O=Other")
	s.atoll("image show notation:jws", "unverified signature", "does not match the X.509 trusted identities")
}

func testSignerChanges(s *signing) {
	first, second := signtest.NewKey(), signtest.NewKey()
	_, remote := s.image("changes", "part")
	_, part, _ := strings.Cut(remote, "@")
	s.http(201, "PUT", "/v2/changes/manifests/all", index(part), "Content-Type", "application/vnd.oci.image.index.v1+json")
	s.attach("changes", first.Sign(signtest.Digest([]byte(index(part)))))
	s.atoll("image show changes:all", "the repository has no signer")

	s.atoll("security signer add ci --repositories changes --key " + s.write("first.pub", first.PEM))
	s.refused("security signer add ci --key "+s.dir+"/first.pub", "there is a signer ci already")
	s.atoll("tag list changes --prefix part", "signed by ci")
	shown := s.atoll("security signer show ci", "kind key", "ECDSA P-256", "repositories changes")
	s.atoll("security signer change ci --key " + s.write("windows.pub", strings.ReplaceAll(first.PEM, "\n", "\r\n")))
	s.atoll("security signer show ci", shown)

	s.atoll("security signer change ci --key "+s.write("second.pub", second.PEM), "count in changes")
	s.atoll("tag list changes", "!signed by")
	s.attach("changes", second.Sign(part))
	s.atoll("tag list changes --prefix part", "signed by ci")
	s.atoll("tag list changes --prefix all", "unverified signature")

	s.atoll("security signer remove ci")
	s.atoll("tag list changes", "!signed by")
	s.refused("security signer show ci", "there is no signer ci")
	s.atoll("log --json", "signer_changed", "signer_deleted")
}

func testSignersInFiles(s *signing) {
	s.write("cosign.pub", signtest.NewKey().PEM)
	file := s.write("signers.yaml", "signers:\n  filed:\n    key: {file: cosign.pub}\n    repositories: [files]\n")
	s.atoll("cluster apply -f "+file, "filed")
	before := s.atoll("security signer show filed --json")
	dump, err := runCommand(s.t, "cluster", "dump", "--data="+s.Members[0].Config.Home())
	if err != nil {
		s.t.Fatal(err)
	}
	s.atoll("cluster apply --prune --json -f "+s.write("dump.yaml", dump), `"changes": []`)
	s.atoll("security signer show filed --json", before)
	s.refused("cluster apply -f "+s.write("bad.yaml", "signers:\n  filed:\n    issuer: https://example.com\n"),
		"bad.yaml:2: ")
	s.atoll("cluster apply --prune -f "+s.write("none.yaml",
		"signers:\n  other: {key: {file: cosign.pub}, repositories: [files]}\n"), "filed")
	s.atoll("security signer list", "!filed")
}
