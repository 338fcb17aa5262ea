package systemtest

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/signtest"
)

const (
	matrixPolicy = `
rules: [{repositories: ["team/**"], subjects: ["group:developers"], rights: [pull, push, delete]}]
`
	matrixRetention = `retention: [{repositories: ["team/**"], keep: {newest: 2}, untagged-after: 5s}]`
	// matrixJob is what a job of docker/build-push-action asks of BuildKit, for an architecture.
	matrixJob = `buildctl build --frontend dockerfile.v0 --local context=app --local dockerfile=app --metadata-file job.json \
		--opt platform=linux/%s --opt attest:provenance=mode=max --output type=image,name=$IMAGE,push-by-digest=true,push=true`
	matrixPull = "skopeo --override-arch %s copy docker://$IMAGE%s dir:%s"
	// matrixVerify checks a digest's signature as cosign 2 does. Debian's skopeo is built without sigstore.
	matrixVerify = `signed=%s
		crane manifest $IMAGE:${signed/:/-}.sig > signature.json
		jq -er '.layers[0].annotations."dev.cosignproject.cosign/signature"' signature.json | base64 -d > signature
		crane blob $IMAGE@$(jq -er '.layers[0].digest' signature.json) > payload
		openssl dgst -sha256 -verify cosign.pub -signature signature payload
		grep $signed payload`
)

var matrixArchitectures = []string{"amd64", "arm64"}

// matrixSite is a folder in which a pipeline and an operator work on the repository $IMAGE.
type matrixSite struct {
	reviewSite
	cluster *loginCluster
	key     *signtest.Key
}

// matrixRelease has the digests of all that a pipeline has pushed for one tag.
type matrixRelease struct {
	tag, index string
	// platforms and layers are by architecture.
	platforms, layers map[string]string
	// manifests are the index, its entries, the indexes of the jobs, and the signatures.
	manifests []string
}

func startMatrixSite(t *testing.T) *matrixSite {
	s := &matrixSite{reviewSite{t: t, dir: t.TempDir()}, startLogin(t, filepath.Join(t.TempDir(), "audit.log")), signtest.NewKey()}
	s.cluster.setPolicy(matrixPolicy)
	setenv(t, "PATH", filepath.Dir(program(t, "atoll"))+":"+os.Getenv("PATH")+":/usr/sbin") // where Debian has runc
	setenv(t, "XDG_CONFIG_HOME", t.TempDir())
	setenv(t, "DOCKER_CONFIG", s.dir)
	setenv(t, "REGISTRY_AUTH_FILE", s.dir+"/config.json")
	s.use(s.cluster.devCluster)

	filetest.Write(t, s.dir+"/cosign.pub", s.key.PEM)
	writeBelow(t, s.dir+"/app/Dockerfile", []byte("FROM scratch\nCOPY program /\n"))
	filetest.Write(t, s.dir+"/buildkitd.toml", fmt.Sprintf("[registry.%q]\nhttp = false\n", s.cluster.host("")))
	state := t.TempDir()
	socket := "unix://" + state + "/socket"
	setenv(t, "BUILDKIT_HOST", socket)
	startDaemon(t, []string{"buildctl", "--addr", socket, "debug", "workers"},
		"buildkitd", "--root", state, "--addr", socket, "--config", s.dir+"/buildkitd.toml", "--otel-socket-path", state+"/traces",
		"--containerd-worker=false", "--oci-worker-snapshotter=native", "--oci-worker-net=host")
	return s
}

// use turns the clients and the operator to a cluster.
func (s *matrixSite) use(c *devCluster) {
	setenv(s.t, "IMAGE", c.host("")+"/team/app")
	setenv(s.t, "ATOLL_DATA", c.node("n1").Data)
	setenv(s.t, "SSL_CERT_FILE", filepath.Join(c.dir, "registry", "trust", "ca.crt"))
	s.sh("skopeo login --username ci --password-stdin "+c.host("")+" <<< "+s.cluster.secret, "Login Succeeded")
}

// fails runs a script that must fail with some words.
func (s *matrixSite) fails(script string, want ...string) {
	s.t.Helper()
	s.sh("if "+script+"; then exit 1; fi", want...)
}

// release runs a job for each platform, merges the entries of their indexes under a tag, and signs that.
func (s *matrixSite) release(tag string) matrixRelease {
	r := matrixRelease{tag: tag, platforms: map[string]string{}, layers: map[string]string{}}
	merge := "crane index append --flatten --tag $IMAGE:" + tag
	for _, arch := range matrixArchitectures {
		filetest.Write(s.t, s.dir+"/app/program", "release "+tag+" for "+arch)
		s.sh(fmt.Sprintf(matrixJob, arch), "exporting attestation manifest")
		job := s.sh(`jq -er '."containerimage.digest"' job.json`)
		r.manifests = append(r.manifests, job)
		r.platforms[arch] = s.sh("crane digest --platform linux/" + arch + " $IMAGE@" + job)
		r.layers[arch] = s.sh("crane manifest $IMAGE@" + r.platforms[arch] + " | jq -er '.layers[0].digest'")
		merge += " --manifest $IMAGE@" + job
	}
	s.sh(merge)
	r.index = s.sh("crane digest $IMAGE:" + tag)
	s.sh("crane manifest $IMAGE:"+tag+` | jq -c '[.manifests[] | .annotations."vnd.docker.reference.digest" // .platform.architecture]'`,
		fmt.Sprintf(`["amd64",%q,"arm64",%q]`, r.platforms["amd64"], r.platforms["arm64"]))
	r.manifests = append(r.manifests, r.index)
	r.manifests = append(r.manifests, strings.Fields(s.sh("crane manifest $IMAGE:"+tag+" | jq -er '.manifests[].digest'"))...)

	// cosign 3 attaches a bundle. cosign 2 signs under tags, and with --recursive each platform too.
	signatures := []signtest.Artifact{s.key.Sign(r.index)}
	for _, signed := range []string{r.index, r.platforms["amd64"], r.platforms["arm64"]} {
		signatures = append(signatures, signtest.Tagged(signed, ".sig", s.key.SimpleSignature(signed)))
	}
	for _, signature := range signatures {
		signature.Push(s.t, &http.Client{Transport: s.cluster.transport}, "https://ci:"+s.cluster.secret+"@"+s.cluster.host(""), "team/app")
		r.manifests = append(r.manifests, signtest.Digest(signature.Manifest))
	}
	return r
}

// wantPull pulls one platform, and verifies its signature.
func (s *matrixSite) wantPull(r matrixRelease, arch string) {
	s.t.Helper()
	dir := s.t.TempDir()
	s.sh(fmt.Sprintf(matrixPull, arch, ":"+r.tag, dir))
	verifySkopeoDir(s.t, dir, r.platforms[arch])
	s.sh("tar -xzOf "+filepath.Join(dir, strings.TrimPrefix(r.layers[arch], "sha256:"))+" program", "release "+r.tag+" for "+arch)
	s.sh(fmt.Sprintf(matrixVerify, r.platforms[arch]), "Verified OK")
}

func (s *matrixSite) wantWhole(r matrixRelease) {
	s.t.Helper()
	for _, arch := range matrixArchitectures {
		s.wantPull(r, arch)
	}
	for _, digest := range r.manifests {
		s.sh("crane manifest $IMAGE@" + digest)
	}
	s.sh(fmt.Sprintf(matrixVerify, r.index), "Verified OK")
	s.sh("curl -fsS --cacert $SSL_CERT_FILE -u ci:"+s.cluster.secret+" https://${IMAGE%%/*}/v2/team/app/referrers/"+r.index, signtest.BundleType)
}

// wantGone asks with GET, since a pusher's HEAD confirms a platform, which deletions then spare for an hour.
func (s *matrixSite) wantGone(r matrixRelease) {
	s.t.Helper()
	s.fails("skopeo inspect docker://$IMAGE:"+r.tag, "manifest unknown")
	for _, digest := range r.manifests {
		if out, _ := s.try("crane manifest $IMAGE@" + digest + " > /dev/null"); !strings.Contains(out, "MANIFEST_UNKNOWN") {
			s.t.Errorf("release %s is deleted, but its manifest %s still answers %s", r.tag, digest, out)
		}
	}
}

func (s *matrixSite) wantBanned(r matrixRelease) {
	s.t.Helper()
	for _, arch := range matrixArchitectures {
		s.fails(fmt.Sprintf(matrixPull, arch, ":"+r.tag, s.t.TempDir()), "has a key in it")
		s.fails(fmt.Sprintf(matrixPull, arch, "@"+r.platforms[arch], s.t.TempDir()), "has a key in it")
	}
}

// wantTags compares all tags but those of signatures.
func (s *matrixSite) wantTags(want ...string) {
	s.t.Helper()
	tags := strings.Fields(s.sh("crane ls $IMAGE"))
	tags = slices.DeleteFunc(tags, func(tag string) bool { return strings.HasSuffix(tag, ".sig") })
	if !slices.Equal(tags, want) {
		s.t.Fatalf("the tags are %q, want %q", tags, want)
	}
}

// What a matrix build leaves is one image: its platforms, provenance and signatures go and come back together.
func TestMatrixBuildIsOneImage(t *testing.T) {
	besideOthers(t)
	needtest.Root(t)
	needtest.Programs(t, "buildkitd", "buildctl", "skopeo", "jq", "openssl", "curl")
	s := startMatrixSite(t)
	one, two, three := s.release("1"), s.release("2"), s.release("3")
	s.wantWhole(one)

	t.Log("Deletion and undo")
	s.sh("atoll image delete team/app:2", "deleted", two.index)
	s.wantGone(two)
	s.wantWhole(three)
	s.sh("atoll tag restore team/app:2", two.index)
	s.wantWhole(two)

	t.Log("Retention counts releases, and not the newer tags of their platforms")
	for _, r := range []matrixRelease{one, two, three} {
		for _, arch := range matrixArchitectures {
			s.sh("crane tag $IMAGE@" + r.platforms[arch] + " " + r.tag + "-" + arch)
		}
	}
	s.cluster.setPolicy(matrixPolicy + matrixRetention)
	s.sh("atoll retention run team/app", "deleted")
	s.wantTags("2", "2-amd64", "2-arm64", "3", "3-amd64", "3-arm64")
	proctest.Eventually(t, proctest.ReadyTimeout, "the last pull of release 1 is long enough ago", func() bool {
		s.sh("atoll retention run team/app")
		return strings.Contains(s.sh("atoll image list --deleted team/app --json"), one.index)
	})
	s.wantGone(one)
	s.wantWhole(two)
	s.wantWhole(three)

	t.Log("A ban")
	s.sh("atoll gate ban team/app:2 --reason 'has a key in it'", "ban")
	s.wantBanned(two)
	s.wantWhole(three)

	t.Log("A backup brings the images, the ban and the history to another cluster")
	s.sh("atoll backup --blobs --to backup")
	s.sh("atoll backup check --from backup")
	restored := startDev(t, t.TempDir(), "--auth", "--nodes=1")
	s.sh("atoll cluster restore --from backup --data " + restored.node("n1").Data)
	s.use(restored)
	s.wantWhole(three)
	s.wantBanned(two)
	s.wantGone(one)
	s.sh("atoll tag restore team/app:1", one.index)
	s.wantWhole(one)
	dropCluster(t, restored)
	s.use(s.cluster.devCluster)

	t.Log("The manual's recipe for a leaked secret, on a live image and on one in history")
	for _, r := range []matrixRelease{two, one} {
		s.sh("atoll delete '**@"+r.index+"' --forever", "forever")
		s.sh("atoll cluster gc --skip-grace --spare 0s")
		s.wantGone(r)
		for _, layer := range r.layers {
			s.fails("crane blob $IMAGE@"+layer, "BLOB_UNKNOWN")
		}
		for _, digest := range r.manifests {
			s.fails("atoll image restore team/app@"+digest, "history")
		}
	}
	s.wantTags("3", "3-amd64", "3-arm64")
	s.wantWhole(three)

	t.Log("A client deletes the tag of a platform by its digest")
	s.sh("skopeo delete docker://$IMAGE:3-arm64")
	s.fails(fmt.Sprintf(matrixPull, "arm64", ":3", t.TempDir()), "manifest unknown")
	s.wantPull(three, "amd64")
	s.await("(atoll status || true) | grep 'team/app:3 is broken'")
	s.sh(`atoll tag list team/app 2>&1 | grep -w 'warning: .* 3'`)
	s.fails("atoll cluster verify", three.index, three.platforms["arm64"])
	s.sh("atoll backup --blobs --to torn")
	s.fails("atoll backup check --from torn", three.index, three.platforms["arm64"])
	remedy := s.sh(`(atoll status || true) | grep -oP "team/app:3 is broken.* run '\K[^']+"`, "atoll ")
	s.sh(remedy, "restored")
	s.wantWhole(three)
	s.await("atoll status && ! atoll status | grep broken")
	s.sh("atoll cluster verify", "manifests")
}
