// Package kubelettest plays the kubelet's part towards credential providers, with the types and the decoder of Kubernetes.
package kubelettest

import (
	"bytes"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	config "k8s.io/kubelet/config/v1"
	protocol "k8s.io/kubelet/pkg/apis/credentialprovider/v1"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// codecs refuse unknown and repeated fields.
func codecs() serializer.CodecFactory {
	scheme := runtime.NewScheme()
	scheme.AddKnownTypes(config.SchemeGroupVersion, &config.CredentialProviderConfig{})
	scheme.AddKnownTypes(protocol.SchemeGroupVersion, &protocol.CredentialProviderRequest{}, &protocol.CredentialProviderResponse{})
	return serializer.NewCodecFactory(scheme, serializer.EnableStrict)
}

func decode[T runtime.Object](t *testing.T, content []byte) T {
	t.Helper()
	object, err := runtime.Decode(codecs().UniversalDeserializer(), content)
	if err != nil {
		t.Fatalf("the kubelet can't decode this: %v\n%s", err, content)
	}
	return object.(T)
}

// Kubelet has the values of the kubelet's two flags for credential providers.
type Kubelet struct {
	Config, BinDir string
}

// New returns a kubelet whose file and folder don't exist yet.
func New(t *testing.T) Kubelet {
	dir := t.TempDir()
	return Kubelet{Config: filepath.Join(dir, "providers.yaml"), BinDir: filepath.Join(dir, "bin")}
}

// Providers reads the configuration. It fails the test for a provider with which the kubelet would not start.
func (k Kubelet) Providers(t *testing.T) []config.CredentialProvider {
	t.Helper()
	content := filetest.ReadBytes(t, k.Config)
	providers := decode[*config.CredentialProviderConfig](t, content).Providers
	seen := map[string]bool{}
	for _, p := range providers {
		if _, err := exec.LookPath(filepath.Join(k.BinDir, p.Name)); err != nil {
			t.Fatal(err)
		}
		if seen[p.Name] || strings.ContainsAny(p.Name, "/ ") {
			t.Fatalf("the kubelet refuses the name %q:\n%s", p.Name, content)
		}
		seen[p.Name] = true
		if p.APIVersion != protocol.SchemeGroupVersion.String() || len(p.MatchImages) == 0 || p.DefaultCacheDuration == nil {
			t.Fatalf("the provider %s is incomplete:\n%s", p.Name, content)
		}
		if a := p.TokenAttributes; a != nil && (a.ServiceAccountTokenAudience == "" || a.RequireServiceAccount == nil || a.CacheType == "") {
			t.Fatalf("the tokenAttributes of %s are incomplete:\n%s", p.Name, content)
		}
	}
	return providers
}

// Login runs the provider for an image, with an empty environment, and returns the login that it has for a pod.
func (k Kubelet) Login(t *testing.T, image string, podToken func(audience string) string) protocol.AuthConfig {
	t.Helper()
	host, _, _ := strings.Cut(image, "/")
	providers := k.Providers(t)
	i := slices.IndexFunc(providers, func(p config.CredentialProvider) bool { return slices.Contains(p.MatchImages, host) })
	if i < 0 {
		t.Fatalf("no provider matches %s", image)
	}
	p := providers[i]
	request := &protocol.CredentialProviderRequest{Image: image, ServiceAccountToken: podToken(p.TokenAttributes.ServiceAccountTokenAudience)}
	input, err := runtime.Encode(codecs().LegacyCodec(protocol.SchemeGroupVersion), request)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), filepath.Join(k.BinDir, p.Name), p.Args...)
	cmd.Env = []string{}
	cmd.Stdin = bytes.NewReader(input)
	cmd.Stderr = t.Output()
	output, err := cmd.Output()
	if err != nil {
		t.Fatalf("run the provider %s: %v", p.Name, err)
	}
	response := decode[*protocol.CredentialProviderResponse](t, output)
	if p.TokenAttributes.CacheType != config.TokenServiceAccountTokenCacheType {
		t.Fatalf("with the cacheType %q, the kubelet discards an answer that has the token", p.TokenAttributes.CacheType)
	}
	if response.CacheKeyType != protocol.RegistryPluginCacheKeyType || len(response.Auth) != 1 {
		t.Fatalf("the answer is not for one registry: %s", output)
	}
	return response.Auth[host]
}
