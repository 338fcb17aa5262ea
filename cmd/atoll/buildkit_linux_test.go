package main

import (
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/node/nodetest"
)

// buildWithBuildKit runs one job of a pipeline, on a builder that has never built anything. It returns the build's log.
func buildWithBuildKit(s *checkedSite, login, version, cache string) string {
	dir := folderOf(s.t,
		"Dockerfile", "FROM scratch\nCOPY libraries /\nCOPY version /\n", "libraries", string(nodetest.Bytes(1, 300_000)), "version", version,
		"buildkitd.toml", fmt.Sprintf("[registry.%q]\nhttp = false\nca = [%q]\n", s.registry, s.ca),
		"config.json", fmt.Sprintf(`{"auths": {%q: {"auth": %q}}}`, s.registry, base64.StdEncoding.EncodeToString([]byte(login))))
	state := s.t.TempDir()
	socket := state + "/socket"
	daemon := exec.CommandContext(s.t.Context(), "buildkitd", "--root", state, "--addr", "unix://"+socket, "--config", dir+"/buildkitd.toml",
		"--otel-socket-path", state+"/traces", "--containerd-worker=false", "--oci-worker-snapshotter=native", "--oci-worker-net=host")
	daemon.Env = append(os.Environ(), "PATH="+os.Getenv("PATH")+":/usr/sbin") // where Debian has runc
	daemon.Stderr = s.t.Output()
	if err := daemon.Start(); err != nil {
		s.t.Fatal(err)
	}
	defer func() {
		_ = daemon.Process.Signal(syscall.SIGTERM)
		_ = daemon.Wait()
	}()
	s.Eventually(nodetest.FormTimeout, "BuildKit listens", func() error {
		conn, err := net.Dial("unix", socket)
		if err == nil {
			conn.Close()
		}
		return err
	})
	repository := s.registry + "/shop/app:"
	build := exec.CommandContext(s.t.Context(), "buildctl", "--addr", "unix://"+socket, "--wait", "--timeout=60", "build", "--progress=plain",
		"--frontend=dockerfile.v0", "--local", "context="+dir, "--local", "dockerfile="+dir,
		"--output", "type=image,push=true,name="+repository+version, "--import-cache", "type=registry,ref="+repository+cache,
		"--export-cache", "type=registry,mode=max,image-manifest=true,ref="+repository+"cache-manifest",
		"--export-cache", "type=registry,mode=max,image-manifest=false,ref="+repository+"cache-index")
	build.Env = append(os.Environ(), "DOCKER_CONFIG="+dir, "SSL_CERT_FILE="+s.ca)
	log, err := build.CombinedOutput()
	if err != nil {
		s.t.Fatalf("the build of %s: %v\n%s", version, err, log)
	}
	return string(log)
}

func TestBuildKitInAGuardedProject(t *testing.T) {
	needtest.Slow(t, "runs BuildKit")
	needtest.Root(t)
	needtest.Programs(t, "buildkitd", "buildctl")
	s := startCheckedSite(t, 3)
	s.policy(`rules: [{repositories: ["**"], subjects: ["robot:root"], rights: [admin]}]`)
	s.addRelease()
	s.atoll("project add shop --visibility private --quota 10MiB")
	s.setProjectRules("shop", "retention: [{keep: {newest: 2}}]\ngates: [{signed-by: [release], mode: enforce}]\n")
	robot := func(name, right string) string { return name + ":" + s.atoll("robot add "+name+" --"+right+" shop/**") }

	// Each job has its own account, so that none reads the cache as its first pusher.
	for job, cache := range []string{"cache-manifest", "cache-manifest", "cache-index"} {
		log := buildWithBuildKit(s, robot(fmt.Sprint("shop+job", job), "push"), fmt.Sprint("1.", job), cache)
		// There is no base image, so a layer that BuildKit downloads is a cached step. Its log calls such a step CACHED only at times.
		if cached := strings.Contains(log, " extracting sha256:"); cached != (job > 0) {
			t.Fatalf("job %d is cached: %t\n%s", job, cached, log)
		}
	}
	refusal := func(login, tag string) string {
		return s.http(403, "GET", "/v2/shop/app/manifests/"+tag, "", "Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(login)))
	}
	s.has("a host's pull", refusal(robot("shop+host", "pull"), "cache-manifest"), "is a build cache")
	s.has("a later job's pull", refusal(robot("shop+late", "push"), "1.2"), "bypass-gates")
	s.atoll("gate report", "shop/app:1.2", "0 passed, 3 did not")

	s.atoll("retention run shop/app")
	s.wantTags("shop/app", "1.1", "1.2", "cache-index", "cache-manifest")
	if main := s.site.printed[contents.RepositoryDetails]("repository show shop/app").MainTag; main != "1.2" {
		t.Errorf("the repository is shown by its tag %s", main)
	}
	s.atoll("image show shop/app:cache-index", "kind build-cache", "!not here")
	s.has("the cache's page", s.http(200, "GET", "/ui/image?repository=shop/app&reference=cache-index", ""), "Build cache", "Layers")
	s.atoll("image show shop/app:cache-manifest", "!not admitted")
	s.atoll("edge token --group hosts")
	s.atoll("edge warm rule add shop/** --newest 1 --group hosts")
	s.atoll("edge warm list --group hosts", "shop/app:1.2")
}
