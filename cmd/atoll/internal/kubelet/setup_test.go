package kubelet

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	rbac "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/kubelet/kubelettest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

const (
	cloudYAML = `# Managed by the platform team.

apiVersion: kubelet.config.k8s.io/v1
kind: CredentialProviderConfig
providers:
  - name: cloud # for base images
    apiVersion: credentialprovider.kubelet.k8s.io/v1
    matchImages: ["*.cloud.test"]
    defaultCacheDuration: 12h
    env: [{name: FAST, value: "yes"}]
`
	cloudJSON = `{
	"apiVersion": "kubelet.config.k8s.io/v1", "kind": "CredentialProviderConfig",
	"providers": [{"name": "cloud", "apiVersion": "credentialprovider.kubelet.k8s.io/v1", "matchImages": ["*.cloud.test"], "defaultCacheDuration": "0"}]
}`
)

// Setup copies the running program, so this one acts as the provider too.
func TestMain(m *testing.M) {
	if len(os.Args) < 2 || os.Args[1] != "kubelet" {
		os.Exit(m.Run())
	}
	cmd := NewCommand()
	cmd.SetArgs(os.Args[2:])
	if cmd.Execute() != nil {
		os.Exit(1)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func trySetup(k kubelettest.Kubelet, args ...string) (role, advice string, err error) {
	var stdout, stderr strings.Builder
	cmd := NewCommand()
	cmd.SetArgs(append([]string{"setup", "--config", k.Config, "--bin-dir", k.BinDir}, args...))
	cmd.SetOut(&stdout)
	cmd.SetErr(&stderr)
	err = cmd.Execute()
	return stdout.String(), stderr.String(), err
}

func setup(t *testing.T, k kubelettest.Kubelet, args ...string) {
	t.Helper()
	_, _, err := trySetup(k, args...)
	must(t, err)
}

// cloudKubelet has a configuration, and the program of the provider "cloud".
func cloudKubelet(t *testing.T, config string) kubelettest.Kubelet {
	k := kubelettest.New(t)
	must(t, os.WriteFile(k.Config, []byte(config), 0o600))
	must(t, replaceFile(filepath.Join(k.BinDir, "cloud"), nil, 0o755))
	return k
}

func TestEachRegistryHasItsOwnAudience(t *testing.T) {
	k := kubelettest.New(t)
	for _, registry := range []string{"a.test", "a.test:5000", "[::1]:5000"} {
		setup(t, k, registry)
	}
	setup(t, k, "a.test", "--audience=changed")
	for registry, want := range map[string]string{"a.test": "changed", "a.test:5000": "a.test:5000", "[::1]:5000": "[::1]:5000"} {
		login := k.Login(t, registry+"/shop/app", func(audience string) string { return "token for " + audience })
		if login.Username != "_oidc" || login.Password != "token for "+want {
			t.Errorf("the login for %s is %+v, want a token for %s", registry, login, want)
		}
	}
}

func TestSetupKeepsWhatIsThere(t *testing.T) {
	for config, beginning := range map[string]string{cloudYAML: cloudYAML, cloudJSON: "{"} {
		k := cloudKubelet(t, config)
		target := k.Config + ".target"
		must(t, os.Rename(k.Config, target))
		must(t, os.Symlink(target, k.Config))
		cloud := k.Providers(t)[0]
		setup(t, k, "a.test")
		first := filetest.Read(t, target)
		if after := k.Providers(t); len(after) != 2 || !reflect.DeepEqual(after[0], cloud) || !strings.HasPrefix(first, beginning) {
			t.Errorf("the configuration has become:\n%s", first)
		}
		setup(t, k, "a.test")
		if second := filetest.Read(t, k.Config); second != first {
			t.Errorf("after a second run, the kubelet reads:\n%s\nwant:\n%s", second, first)
		}
		if info, err := os.Stat(target); err != nil || info.Mode() != 0o600 {
			t.Errorf("the file is no longer private: %v, %v", info, err)
		}
	}
}

func TestSetupInAFolder(t *testing.T) {
	file := cloudKubelet(t, cloudYAML)
	setup(t, file, "a.test")
	folder := kubelettest.Kubelet{Config: filepath.Dir(file.Config), BinDir: file.BinDir}
	must(t, os.WriteFile(file.Config+".old", []byte(cloudYAML), 0o600))
	setup(t, folder, "a.test", "--audience=changed")
	setup(t, folder, "b.test")
	setup(t, folder, "b.test")
	if providers := file.Providers(t); len(providers) != 2 || providers[1].TokenAttributes.ServiceAccountTokenAudience != "changed" {
		t.Errorf("the provider was not changed where it is:\n%s", filetest.Read(t, file.Config))
	}
	file.Config = filepath.Join(folder.Config, "atoll-b.test.yaml")
	if providers := file.Providers(t); len(providers) != 1 {
		t.Errorf("the new file has %+v", providers)
	}
}

func TestARefusedSetupWritesNothing(t *testing.T) {
	for _, test := range []struct{ config, args, refusal string }{
		{cloudYAML, "https://a.test", "as the names of images have it"},
		{cloudYAML, "a.test/shop", "as the names of images have it"},
		{cloudYAML, "*.test", "as the names of images have it"},
		{cloudYAML, "registry", "as the names of images have it"},
		{cloudYAML, "[::1]", "as the names of images have it"},
		{cloudYAML, "a.test --audience=*", "is no name or URL"},
		{cloudYAML, "a.test --audience=https://kubernetes.default.svc.cluster.local", "act as the pods"},
		{cloudYAML, "a.test --config=missing/", "there is no folder"},
		{"providers: [", "a.test", "can't be read"},
		{"- a\n", "a.test", "can't be read"},
		{cloudYAML + "\t- name: b\n", "a.test", "has a tab"},
		{cloudYAML + "---\n" + cloudYAML, "a.test", "can't be read"},
		{cloudYAML + "providers: []\n", "a.test", "can't be read"},
		{"kind: KubeletConfiguration\n", "a.test", `its kind is "KubeletConfiguration"`},
		{"kind: CredentialProviderConfig\n", "a.test", "providers is missing"},
		{cloudYAML + "  -\n", "a.test", "empty entry"},
		{cloudYAML + "  - name: cloud\n", "a.test", `second provider named "cloud"`},
		{cloudYAML + "  - name: elsewhere\n", "a.test", `no program for the provider "elsewhere"`},
		{strings.Replace(cloudYAML, "/v1", "/v1beta1", 1), "a.test", "knows no tokens"},
		{strings.Replace(emptyConfig, "[]", "[{name: atoll-a.test, args: &a []}, {name: cloud, args: *a}]", 1), "a.test", "would not be valid"},
	} {
		k := cloudKubelet(t, test.config)
		if _, _, err := trySetup(k, strings.Fields(test.args)...); !strings.Contains(fmt.Sprint(err), test.refusal) {
			t.Errorf("setup %s: %v, want %q for:\n%s", test.args, err, test.refusal, test.config)
		}
		if programs, _ := os.ReadDir(k.BinDir); len(programs) != 1 || filetest.Read(t, k.Config) != test.config {
			t.Errorf("setup %s has written something for:\n%s", test.args, test.config)
		}
	}
}

func TestNoProviderWithoutItsProgram(t *testing.T) {
	k := kubelettest.New(t)
	must(t, os.WriteFile(k.BinDir, nil, 0o600))
	if _, _, err := trySetup(k, "a.test"); err == nil || input.Exists(k.Config) {
		t.Errorf("setup has gone on without a folder for the program: %v", err)
	}
}

func TestDryRunPrintsTheFlagsAndTheRole(t *testing.T) {
	k := kubelettest.New(t)
	t.Chdir(filepath.Dir(k.Config))
	printed, advice, err := trySetup(k, "a.test:5000", "--dry-run", "--bin-dir=bin")
	if err != nil || input.Exists(k.Config) || input.Exists(k.BinDir) {
		t.Fatalf("the dry run has failed, or written something: %v", err)
	}
	for _, want := range []string{"--image-credential-provider-config=" + k.Config, "--image-credential-provider-bin-dir=" + k.BinDir, "k3s"} {
		if !strings.Contains(advice, want) {
			t.Errorf("%s is missing in:\n%s", want, advice)
		}
	}
	var role rbac.ClusterRole
	var binding rbac.ClusterRoleBinding
	roleText, bindingText, _ := strings.Cut(printed, "---\n")
	must(t, yaml.UnmarshalStrict([]byte(roleText), &role))
	must(t, yaml.UnmarshalStrict([]byte(bindingText), &binding))
	rules := []rbac.PolicyRule{{Verbs: []string{"request-serviceaccounts-token-audience"}, APIGroups: []string{""}, Resources: []string{"a.test:5000"}}}
	nodes := []rbac.Subject{{APIGroup: rbac.GroupName, Kind: rbac.GroupKind, Name: "system:nodes"}}
	if !reflect.DeepEqual(role.Rules, rules) || !reflect.DeepEqual(binding.Subjects, nodes) || binding.RoleRef.Name != role.Name {
		t.Errorf("this does not give kubelets the audience:\n%s", printed)
	}
}
