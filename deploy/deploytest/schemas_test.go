//go:build linux

package deploytest

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// The schemas are those in the projects' own modules.
const kubernetesModule = "k8s.io/kubernetes@v1.34.4"

var customResources = map[string][]string{
	"sigs.k8s.io/gateway-api@v1.6.3":               {"config/crd/standard/gateway.networking.k8s.io_httproutes.yaml"},
	"github.com/cert-manager/cert-manager@v1.21.3": {"deploy/crds/cert-manager.io_certificates.yaml", "deploy/crds/cert-manager.io_issuers.yaml"},
	"github.com/prometheus-operator/prometheus-operator@v0.92.1": {
		"example/prometheus-operator-crd/monitoring.coreos.com_servicemonitors.yaml",
		"example/prometheus-operator-crd/monitoring.coreos.com_podmonitors.yaml",
		"example/prometheus-operator-crd/monitoring.coreos.com_prometheusrules.yaml",
	},
}

func moduleFile(t *testing.T, module, file string) []byte {
	download := exec.Command("go", "mod", "download", "-json", module)
	download.Dir = t.TempDir() // away from go.sum
	out, err := output(download)
	check(t, err)
	var found struct{ Dir string }
	check(t, json.Unmarshal([]byte(out), &found))
	return []byte(filetest.Read(t, filepath.Join(found.Dir, file)))
}

// apiSchemas returns a folder with a schema for each kind, named as kubeconform expects.
func apiSchemas(t *testing.T) string {
	dir := t.TempDir()
	save := func(name string, schema map[string]any) {
		tighten(schema)
		text, err := json.Marshal(schema)
		check(t, err)
		write(t, filepath.Join(dir, name+".json"), string(text))
	}
	name := func(kind, group, version string) string {
		group, _, _ = strings.Cut(group, ".")
		return strings.ToLower(strings.TrimSuffix(kind+"-"+group, "-") + "-" + version)
	}
	var api struct{ Definitions map[string]any }
	check(t, json.Unmarshal(moduleFile(t, kubernetesModule, "api/openapi-spec/swagger.json"), &api))
	save("api", map[string]any{"definitions": api.Definitions})
	for id, definition := range api.Definitions {
		kinds, _ := definition.(map[string]any)["x-kubernetes-group-version-kind"].([]any)
		for _, kind := range kinds {
			k := kind.(map[string]any)
			save(name(k["kind"].(string), k["group"].(string), k["version"].(string)), map[string]any{"$ref": "api.json#/definitions/" + id})
		}
	}
	for module, files := range customResources {
		for _, file := range files {
			var resource struct {
				Spec struct {
					Group    string
					Names    struct{ Kind string }
					Versions []struct {
						Name   string
						Schema map[string]map[string]any
					}
				}
			}
			check(t, yaml.Unmarshal(moduleFile(t, module, file), &resource))
			for _, version := range resource.Spec.Versions {
				save(name(resource.Spec.Names.Kind, resource.Spec.Group, version.Name), version.Schema["openAPIV3Schema"])
			}
		}
	}
	return dir
}

// tighten has a schema refuse unknown fields, and take numbers for ports, as the API server does.
func tighten(schema map[string]any) {
	if schema["type"] == "object" && schema["properties"] != nil {
		schema["additionalProperties"] = false
	}
	if schema["format"] == "int-or-string" {
		schema["type"] = []string{"integer", "string"}
	}
	for _, value := range schema {
		if inner, is := value.(map[string]any); is {
			tighten(inner)
		}
	}
}
