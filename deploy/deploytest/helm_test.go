//go:build linux

package deploytest

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

var (
	withHelm = flag.Bool("helm", false, "run the tests that need helm and kubeconform, as .ci/chart does")
	update   = flag.Bool("update", false, "with -helm, rewrite "+recordedFile)
)

// Helm takes minutes to build, so that most runs have a recorded rendering instead.
const chart, recordedFile = "../helm", "testdata/rendered.yaml"

func needHelm(t *testing.T) {
	t.Helper()
	if !*withHelm {
		t.Skip("run .ci/chart")
	}
}

func helmTemplate(args ...string) (string, error) {
	return output(exec.Command("helm", append([]string{"template", "atoll", chart, "--namespace=registry"}, args...)...))
}

func render(t *testing.T, args ...string) string {
	t.Helper()
	rendering, err := helmTemplate(args...)
	check(t, err)
	return rendering
}

func chartFiles(t *testing.T, pattern string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(chart, pattern))
	if len(files) == 0 {
		t.Fatalf("the chart has no %s: %v", pattern, err)
	}
	return files
}

// stamp is the first line of the recorded rendering.
func stamp(t *testing.T) string {
	hash := sha256.New()
	for _, file := range slices.Concat(chartFiles(t, "*.*"), chartFiles(t, "templates/*"), chartFiles(t, "examples/*")) {
		fmt.Fprintf(hash, "%s %q\n", file, filetest.Read(t, file))
	}
	return fmt.Sprintf("# Written by '.ci/chart -update' from the chart with the hash %x.\n", hash.Sum(nil))
}

// Only a chart that passes is recorded.
func TestHelmRenders(t *testing.T) {
	needHelm(t)
	schemas := apiSchemas(t)
	validate := func(rendering string) error {
		cmd := exec.Command("kubeconform", "-strict", "-schema-location", schemas+"/{{.ResourceKind}}{{.KindSuffix}}.json")
		cmd.Stdin = strings.NewReader(rendering)
		_, err := output(cmd)
		return err
	}
	for _, values := range append(chartFiles(t, "examples/*"), chart+"/values.yaml", "testdata/everything.yaml") {
		run(t, "helm", "lint", "--strict", chart, "--values", values)
		if err := validate(render(t, "--values", values)); err != nil {
			t.Errorf("%s: %v", values, err)
		}
	}
	production := render(t, "--values", chart+"/examples/production.yaml")
	for _, field := range []string{"preStop:", "rotationPolicy:", "relabelings:", " expr:"} {
		if validate(strings.ReplaceAll(production, field, strings.ToUpper(field))) == nil {
			t.Errorf("the schemas let a misspelt %s pass", field)
		}
	}
	rendering := stamp(t) + render(t, "--values", chart+"/examples/secrets.yaml", "--set=stop.transferSeconds=20,config.registry.headers={Revision: 1}")
	if *update && !t.Failed() {
		write(t, recordedFile, rendering)
	}
	if rendering != filetest.Read(t, recordedFile) {
		t.Errorf("the chart does not render %s: run '.ci/chart -update'", recordedFile)
	}
}

// Kubernetes starts no pod whose ConfigMap, Secret or service account is missing. Each is rendered, is made by something that is
// rendered, or was named by whoever wrote the values.
func TestHelmRefersToNothingThatIsMissing(t *testing.T) {
	needHelm(t)
	for _, values := range append(chartFiles(t, "examples/*"), chart+"/values.yaml", "testdata/everything.yaml") {
		for _, more := range []string{"", "reporter.name=prod,host=registry.example.com"} {
			rendering := render(t, "--values", values, "--set", more)
			objects, references := parse(t, rendering), referencesIn(t, rendering)
			for _, reference := range references {
				kind, name, _ := strings.Cut(reference, "/")
				_, isRendered := objects[reference]
				_, isIssued := objects["Certificate/"+name]
				isOfJob := strings.Contains(rendering, "--authority="+name) || strings.Contains(rendering, "--registry="+name)
				isGiven := strings.Contains(filetest.Read(t, values), name) || name == "kube-root-ca.crt"
				if !isRendered && !isGiven && (kind != "Secret" || !isIssued && !isOfJob) {
					t.Errorf("%s with %s: nothing makes the %s", values, more, reference)
				}
			}
			if len(references) == 0 && more != "" {
				t.Errorf("%s with %s: no reference was found", values, more)
			}
		}
	}
}

// referencesIn returns what the pods and routes of a rendering can't do without, as KIND/NAME.
func referencesIn(t *testing.T, rendering string) (references []string) {
	kinds := map[string]string{
		"configMap": "ConfigMap", "configMapKeyRef": "ConfigMap", "configMapRef": "ConfigMap", "secret": "Secret", "secretKeyRef": "Secret",
		"secretRef": "Secret", "serviceAccountName": "ServiceAccount", "serviceName": "Service", "service": "Service", "backendRefs": "Service",
	}
	var visit func(key string, value any)
	visit = func(key string, value any) {
		switch value := value.(type) {
		case string:
			if strings.HasSuffix(key, "Name") && kinds[key] != "" {
				references = append(references, kinds[key]+"/"+value)
			}
		case []any:
			for _, item := range value {
				visit(key, item)
			}
		case map[string]any:
			if name := cmp.Or(value["name"], value["secretName"]); kinds[key] != "" && name != nil && value["optional"] != true {
				references = append(references, fmt.Sprint(kinds[key], "/", name))
			}
			for key, inner := range value {
				visit(key, inner)
			}
		}
	}
	for decoder := yaml.NewDecoder(strings.NewReader(rendering)); ; {
		var document any
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return references
		}
		check(t, err)
		visit("", document)
	}
}

func TestHelmRouteOnGKE(t *testing.T) {
	needHelm(t)
	values := []string{"--values", chart + "/examples/gateway.yaml"}
	onGKE := render(t, append(values, "--api-versions=networking.gke.io/v1/GCPBackendPolicy")...)
	if strings.Contains(onGKE, "timeouts:") || !strings.Contains(onGKE, "timeoutSec:") || !strings.Contains(render(t, values...), "timeouts:") {
		t.Errorf("the timeouts belong into a policy on GKE, and into the route elsewhere:\n%s", onGKE)
	}
}

func TestRecordedRenderingIsOfThisChart(t *testing.T) {
	if !strings.HasPrefix(filetest.Read(t, recordedFile), stamp(t)) {
		t.Error("the chart has changed: run '.ci/chart -update'")
	}
	if filetest.Read(t, chart+"/files/alerts.yaml") != filetest.Read(t, rulesFile) ||
		filetest.Read(t, chart+"/files/atoll.json") != filetest.Read(t, dashboardFile) {
		t.Error("the chart's files must be links to the rules and the dashboard")
	}
}

func TestHelmRefusesMistakes(t *testing.T) {
	needHelm(t)
	for values, want := range map[string]string{
		"replicas=2":                                                   "set 3 or more",
		"replicaCount=5":                                               "replicaCount",
		"persistence.size=100GB":                                       "size",
		"host=https://registry.example.com":                            "host",
		"image.repository=atoll:1.0":                                   "repository",
		"config.bootstrap=true":                                        "config.bootstrap is decided by the chart",
		"config.registry.listen=:80":                                   "config.registry.listen is decided",
		`config.cluster\.address=a:1`:                                  "config.cluster.address is decided",
		"config.witness=true":                                          "would make all pods witnesses",
		"ingress.enabled=true":                                         "set host",
		"config.backup.to=/backup":                                     "needs a volume",
		"resources.limit.memory=1Gi":                                   "limit",
		"ingress.enabled=true,host=a,ingress.annotations.a=b":          "set tls.enabled=false",
		"tls.secretName=a,tls.issuerRef.name=b":                        "choose one",
		"tls.secretName=a,tls.enabled=false":                           "ingress.secretName",
		"apply.files.teams=a":                                          "teams",
		`apply.files.a\.yaml=a,apply.configMapName=b`:                  "choose one",
		"service.nodePort=30000":                                       "service.type",
		"edges.enabled=true":                                           "set host, or service.clusterIP",
		"edges.enabled=true,host=a,edges.ports.pull=5300":              "one port twice",
		"host=a,redirects.via=services,service.annotations.internal=a": "could be public",
		"config.registry.redirect=false":                               "in quotes",
		"replicas=0":                                                   "is for edges alone",
		"redirects.via=services":                                       "need a DNS name",
		"redirects.via=services,host=a,tls.enabled=false":              "need TLS",
		"redirects.via=services,redirects.name=a{host}.b":              "must have {pod}",
		"redirects.via=hostPorts,redirects.name=a{host}":               "redirects.certificateNames",
		"service.loadBalancerClass=a":                                  "need service.type LoadBalancer",
		`commonLabels.app\.kubernetes\.io/name=a`:                      "remove it from commonLabels",
		"fullnameOverride=a,monitoring.serviceMonitor=true":            "with atoll in it",
		"edges.maxSize=20":                                             "maxSize",
	} {
		if _, err := helmTemplate("--set", values); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", values, err, want)
		}
	}
}
