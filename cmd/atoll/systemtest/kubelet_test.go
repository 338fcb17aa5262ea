package systemtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/atollregistry/atoll/cmd/atoll/internal/kubelet/kubelettest"
	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/issuertest"
)

// podTokens issues the tokens of one pod.
type podTokens func(audience string) string

func podIn(cluster *issuertest.Cluster, namespace string) podTokens {
	return func(audience string) string { return cluster.PodToken(namespace, "default", audience) }
}

func podWithExpiredToken(cluster *issuertest.Cluster, namespace string) podTokens {
	issued := time.Now().Add(-90 * time.Minute)
	return func(audience string) string {
		return cluster.Sign(map[string]any{
			"sub": "system:serviceaccount:" + namespace + ":default", "aud": []string{audience},
			"iat": issued.Unix(), "nbf": issued.Unix(), "exp": issued.Add(time.Hour).Unix(),
			"kubernetes.io": map[string]any{"namespace": namespace, "serviceaccount": map[string]string{"name": "default"}},
		})
	}
}

// pullForPod returns the digests of the image that a pod gets.
func pullForPod(t *testing.T, kubelet kubelettest.Kubelet, images cri.ImageServiceClient, repository string, pod podTokens) ([]string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), proctest.CommandTimeout)
	defer cancel()
	login := kubelet.Login(t, repository, pod)
	// The kubelet sets no ServerAddress, with which containerd would keep the login from mirrors.
	auth := &cri.AuthConfig{Username: login.Username, Password: login.Password}
	image := &cri.ImageSpec{Image: repository + ":latest"}
	if _, err := images.PullImage(ctx, &cri.PullImageRequest{Image: image, Auth: auth}); err != nil {
		return nil, err
	}
	status, err := images.ImageStatus(ctx, &cri.ImageStatusRequest{Image: image})
	return status.GetImage().GetRepoDigests(), err
}

// Two Kubernetes clusters have the same issuer name, and one namespace of the first may pull.
func TestPodsPullAsThemselves(t *testing.T) {
	besideOthers(t)
	const layerBytes = 256 << 10
	images, daemon := startContainerd(t)
	c, atoll := startDev(t, t.TempDir(), "--edges=1", "--auth"), program(t, "atoll")
	host, edge, authority := c.host(""), c.file().Edges[0], filepath.Join(c.dir, "registry", "trust", "ca.crt")
	setenv(t, "DOCKER_CONFIG", t.TempDir())
	setenv(t, "SSL_CERT_FILE", authority)
	command(t, program(t, "crane"), "auth", "login", host, "--username=admin", "--password", shownPassword.FindStringSubmatch(c.out.String())[1])

	prod, staging := issuertest.NewCluster(t), issuertest.NewCluster(t)
	operate := func(args ...string) { command(t, slices.Concat([]string{atoll}, args, []string{"--data", c.dir})...) }
	operate("issuer", "add", "prod", "--kubernetes", "--audience", host, "--url", prod.URL, "--ca", prod.CAFile, "--token-file", prod.TokenFile)
	operate("issuer", "add", "staging", "--kubernetes", "--audience", host, "--keys", staging.KeysFile)
	operate("project", "add", "shop", "--owner=user:admin")
	operate("project", "member", "add", "shop", "group:prod:shop", "--role=reader")

	kubelet := kubelettest.New(t)
	command(t, atoll, "kubelet", "setup", host, "--config", kubelet.Config, "--bin-dir", kubelet.BinDir)
	hostsDir := filepath.Join(daemon, "certs.d", host)
	hosts := fmt.Appendf(nil, "server = %[1]q\nca = %[2]q\n[host.%[1]q]\nca = %[2]q\n", "https://"+host, authority)
	if err := errors.Join(os.MkdirAll(hostsDir, 0o755), os.WriteFile(filepath.Join(hostsDir, "hosts.toml"), hosts, 0o600)); err != nil {
		t.Fatal(err)
	}

	repository := host + "/shop/app"
	rollOut := func(how string, throughEdge bool) {
		t.Helper()
		image := cranePush(t, host, "shop/app:latest", makeImage(t, layerBytes))
		before := servedByEdge(t, edge)
		if digests, err := pullForPod(t, kubelet, images, repository, podIn(prod, "shop")); !slices.Contains(digests, repository+"@"+image.digest) {
			t.Fatalf("pull %s: containerd has %v, %v, want %s", how, digests, err, image.digest)
		}
		if served := servedByEdge(t, edge) - before; (served >= layerBytes) != throughEdge {
			t.Fatalf("pull %s: the edge has served %d bytes", how, served)
		}
		refused := func(who string, pod podTokens, status string) {
			if _, err := pullForPod(t, kubelet, images, repository, pod); !strings.Contains(fmt.Sprint(err), status) {
				t.Errorf("pull %s by a pod %s: %v, want %s", how, who, err, status)
			}
		}
		refused("of another namespace", podIn(prod, "blog"), "403 Forbidden")
		refused("of another cluster", podIn(staging, "shop"), "403 Forbidden")
		refused("with an expired token", podWithExpiredToken(prod, "shop"), "401 Unauthorized")
	}
	rollOut("from the cluster", false)
	command(t, atoll, "edge", "containerd", host, "--dir", filepath.Dir(hostsDir), "--replace", "--ca-file", authority, "--edge", edge.Registry)
	rollOut("through the edge", true)

	prod.Close()
	for _, n := range c.file().Nodes {
		c.kill(n.ID)
	}
	c.restartAll()
	c.waitHealthy()
	rollOut("after a restart without the issuer", true)
}
