package main

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
)

const commitAll = `git add --all; git -c user.name=Ann -c user.email=ann@example.net -c commit.gpgsign=false commit --quiet --message one`

const gatedPolicy = `rules:
  - {repositories: ["team/**"], subjects: ["robot:ci"], rights: [pull, push]}
  - {repositories: ["team/**"], subjects: ["robot:reader"], rights: [pull]}
gates:
  - {repositories: ["team/**"], signed-by: [release], mode: enforce}
  - {repositories: ["team/atoll"], attestations: ["https://cyclonedx.org/bom"], mode: enforce}`

// newGatedRegistry starts the shared release's atoll with TLS, logins, and gates that want signatures by cosign.key. Its shell has
// the address in $REGISTRY, and is logged in as a robot that may only pull. The folder ci has the login of one that may push.
func newGatedRegistry(t *testing.T) shell {
	sh := newShell(t)
	dir := sh.run(`pwd`)
	sh.enter = append(sh.enter, strings.Fields(freePorts(t, "REGISTRY", "CLUSTER", "OPERATIONS", "NOWHERE"))...)
	sh.enter = append(sh.enter, "SSL_CERT_FILE="+dir+"/tls/ca.crt", "DOCKER_CONFIG="+dir+"/reader", "COSIGN_PASSWORD=of the key",
		"HTTPS_PROXY=http://"+sh.run(`echo $NOWHERE`), "NO_PROXY=", "no_proxy=", // Only loopback can be reached.
		"ATOLL_DATA="+dir+"/data", "HELM_CACHE_HOME="+dir+"/helm", "HELM_CONFIG_HOME="+dir+"/helm", "TUF_ROOT="+dir+"/tuf",
		"RELEASES="+dir+"/github", "PATH="+dir+"/bin:"+os.Getenv("PATH"))
	sh.run(`mkdir bin github; cp $TOP/cmd/release/testdata/gh bin; tar -xf $DIST/*.tar.gz; mv atoll_*/atoll bin; rm -r atoll_*
		atoll cluster certs --registry --dir tls 127.0.0.1`)

	var log filetest.Log
	node := exec.CommandContext(t.Context(), sh.enter[0], append(sh.enter[1:], "bash", "-c", `exec atoll serve --bootstrap --name n1 \
		--registry-listen $REGISTRY --cluster-listen $CLUSTER --operations-listen $OPERATIONS \
		--registry-tls-cert tls/registry.crt --registry-tls-key tls/registry.key`)...)
	node.Stderr = &log
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Wait(); t.Failed() {
			t.Log(err, log.String())
		}
	})
	sh.run(`atoll node health --operations-listen $OPERATIONS --wait 1m
		for robot in ci reader; do
			atoll robot add $robot | DOCKER_CONFIG=$robot cosign login $REGISTRY --username $robot --password-stdin
		done
		cosign generate-key-pair; atoll security signer add release --key cosign.pub
		echo '` + gatedPolicy + `' > policy.yaml; atoll policy set policy.yaml --force`)
	return sh
}

// manualBlock returns the commands of docs/install.md that begin with a text.
func manualBlock(t *testing.T, start string) string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(top, "docs", "install.md"))
	block := regexp.MustCompile("(?s)```sh\n(" + regexp.QuoteMeta(start) + ".*?)```").FindSubmatch(page)
	if block == nil {
		t.Fatalf("install.md has no commands that begin with %q: %v", start, err)
	}
	return string(block[1])
}

// A tagged commit is published to an atoll whose gates want its signature, and is verified as the manual says.
func TestPublish(t *testing.T) {
	t.Parallel()
	needRelease(t, "git", "cosign", "helm", "oras")
	const version = "1.3.0-rc.1"
	sh := newGatedRegistry(t)
	sh.build(`mkdir clone
		git -C $TOP ls-files -z --cached --others --exclude-standard | tar -C $TOP -c --ignore-failed-read --null -T - | tar -x -C clone
		cd clone; git init --quiet; ` + commitAll + `; git tag v` + version + `; CGO_ENABLED=0 go build -trimpath -o ../bin ./cmd/release`)
	const publish = `cd clone; rm -rf dist; DOCKER_CONFIG=../ci release -platforms ` + nativePlatform + ` -gzip 0 \
		-publish $REGISTRY/team -key ../cosign.key -github team/atoll`

	t.Log("mistakes show before the build")
	sh.refuse(`export COSIGN_PASSWORD=wrong; `+publish, "COSIGN_PASSWORD has its password")
	sh.refuse(`unset SSL_CERT_FILE; `+publish, "set SSL_CERT_FILE")
	sh.run(`[ -z "$(ls clone/dist)" ]`)

	t.Log("a run breaks off, and the next builds the same and finishes it")
	sh.refuse(`touch github/broken; `+publish, "HTTP 502")
	sh.run(`rm github/broken; cat github/*.draft`, "true")
	sh.run(publish)
	sh.run(`diff -r clone/dist github/v`+version+`; cat github/calls`, "edit --draft=false --prerelease=true --latest=false")

	t.Log("the manual's commands accept the release, and nothing else")
	settings := "version=" + version + " registry=$REGISTRY/team\n" + manualBlock(t, "signer=(--key")
	verifyFiles := settings + manualBlock(t, "cosign verify-blob")
	sh.run(`cp clone/dist/{SHA256SUMS*,*.tgz,*.cdx.json} .; `+verifyFiles, ".tgz: OK", ".cdx.json: OK")
	sh.run(settings + manualBlock(t, "cosign verify "))
	sh.refuse(`echo >> atoll-*.tgz; `+verifyFiles, ".tgz: FAILED")
	sh.refuse(`sha256sum atoll-*.tgz > SHA256SUMS; `+verifyFiles, "invalid signature")

	t.Log("image and chart pass the gates, and agree on the version")
	const image = "$REGISTRY/team/atoll:" + version
	sh.run(`oras copy --to-oci-layout ` + image + ` pulled; tar -xf clone/dist/*_oci.tar blobs; diff -r blobs pulled/blobs`)
	sh.run(`tar -xf clone/dist/*.tar.gz; atoll_*/atoll version`, "atoll v"+version+" ")
	sh.run(`helm template atoll oci://$REGISTRY/team/charts/atoll --version `+version, sh.run(`echo "image: \"`+image+`\""`))
	sh.run(`cd clone/dist; DOCKER_CONFIG=../../ci oras push $REGISTRY/team/sbom:1 $(ls *.cdx.json):application/vnd.cyclonedx+json`)
	sh.run(`atoll image show team/sbom:1 --package hashicorp/raft`, "CycloneDX 1.6", "github.com/hashicorp/raft-boltdb/v2")

	t.Log("another image does not, whether it is unsigned or signed by another key")
	const other = "$REGISTRY/team/atoll:1.3.0"
	sh.run(`DOCKER_CONFIG=ci oras copy --from-oci-layout $(ls $DIST/*_oci.tar):` + testVersion + ` ` + other)
	sh.refuse(`oras manifest fetch `+other, "not signed by release")
	sh.run(`export DOCKER_CONFIG=ci; cosign generate-key-pair --output-key-prefix other
		cosign sign --yes --key other.key --use-signing-config=false --tlog-upload=false $(oras resolve --full-reference ` + other + `)`)
	sh.refuse(`oras manifest fetch `+other, "not signed by release")

	t.Log("a version that is published with other content stays, and nothing is added to it")
	sh.refuse(`git -C clone tag v1.3.0; `+publish+` -version v1.3.0 -formats image,chart`, "team/atoll:1.3.0 is published as")
	sh.run(`[ ! -e github/v1.3.0 ]; [ "$(oras repo tags $REGISTRY/team/charts/atoll)" = ` + version + ` ]`)
}

// newTaggedRepository returns a shell in a repository with one commit, which has these tags.
func newTaggedRepository(t *testing.T, tags string) (sh shell, dir string) {
	needtest.Programs(t, "git")
	sh = newShell(t)
	return sh, sh.run(`git init --quiet; touch file; ` + commitAll + `; for tag in ` + tags + `; do git tag $tag; done; pwd`)
}

func TestOnlyCleanTagsArePublished(t *testing.T) {
	sh, dir := newTaggedRepository(t, "")
	for _, step := range []struct{ script, version, want string }{
		{"", "", "has no version tag"},
		{"git tag v1.2.0", "", "accepted 1.2.0"},
		{"", "v1.2.1", "does not have the tag v1.2.1"},
		{"git tag v1.2.0-rc.1", "1.2.0-rc.1", "accepted 1.2.0-rc.1"},
		{"", "", "accepted 1.2.0"},
		{"git tag v1.02.0", "v1.02.0", "use a tag like"},
		{"git tag v1.2.0+mine", "v1.2.0+mine", "use a tag like"},
		{"touch new", "v1.2.0", "not committed"},
		{commitAll, "v1.2.0", "does not have the tag v1.2.0"},
	} {
		sh.run(step.script)
		r := &release{top: dir, version: step.version}
		err := r.requireTag(t.Context())
		got := "accepted " + r.version
		if err != nil {
			got = err.Error()
		}
		if got != step.want && (err == nil || !strings.Contains(got, step.want)) {
			t.Errorf("-version %q after %q: %s, want %q", step.version, step.script, got, step.want)
		}
	}
}

func TestGitHubRelease(t *testing.T) {
	sh, dir := newTaggedRepository(t, "v1.9.1 v1.10.0 v1.11.0-rc.1")
	t.Setenv("PATH", sh.run(`echo $TOP/cmd/release/testdata:$PATH`))
	t.Setenv("RELEASES", dir)
	upload := func(version, content string) error {
		r := &release{top: dir, out: t.TempDir(), github: "team/atoll", version: version, progress: io.Discard}
		r.made = tree{sumsFile: []byte(content)}
		if err := r.made.with(signatureFile, nil).write(r.out); err != nil {
			t.Fatal(err)
		}
		page, err := r.compareOnGitHub(t.Context())
		if err != nil {
			return err
		}
		return r.uploadToGitHub(t.Context(), page)
	}
	for _, step := range []struct{ version, lastCall string }{
		{"1.10.0", "--prerelease=false --latest=true"},
		{"1.10.0", "download"}, // A complete release is only read.
		{"1.9.1", "--prerelease=false --latest=false"},
		{"1.11.0-rc.1", "--prerelease=true --latest=false"},
	} {
		if err := upload(step.version, "one"); err != nil {
			t.Fatal(err)
		}
		sh.run(`tail -1 calls`, step.lastCall)
	}
	if err := upload("1.10.0", "two"); err == nil || !strings.Contains(err.Error(), "with other content") {
		t.Errorf("other content for a published version: %v", err)
	}
}
