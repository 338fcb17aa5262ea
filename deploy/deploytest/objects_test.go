//go:build linux

package deploytest

import (
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// object has what the tests need of all kinds of Kubernetes' objects.
type object struct {
	Kind     string
	Metadata metadata
	Data     map[string]string
	// Of a Role and its binding.
	Rules    []policyRule
	RoleRef  struct{ Name string }
	Subjects []struct{ Name string }

	Spec struct {
		podSpec
		// Of a StatefulSet.
		Replicas                         int
		ServiceName, PodManagementPolicy string
		Template                         template
		VolumeClaimTemplates             []struct {
			Metadata metadata
			Spec     any
		}
		// Of a Service.
		ClusterIP                string
		PublishNotReadyAddresses bool
		Selector                 map[string]any
		Ports                    []struct {
			Port       int
			TargetPort string
		}
		// Of a PodDisruptionBudget.
		MaxUnavailable             int
		UnhealthyPodEvictionPolicy string
		// Of a Certificate.
		DNSNames []string
	}
}

type policyRule struct{ Resources, ResourceNames, Verbs []string }

type metadata struct {
	Name, Namespace     string
	Labels, Annotations map[string]string
}

type template struct {
	Metadata metadata
	Spec     podSpec
}

type podSpec struct {
	InitContainers, Containers    []container
	ServiceAccountName            string
	Affinity                      any
	TerminationGracePeriodSeconds int
	SecurityContext               struct{ RunAsUser, RunAsGroup, FSGroup int }
	Volumes                       []struct {
		Name      string
		ConfigMap *struct {
			Name     string
			Optional bool
		}
		HostPath              struct{ Path, Type string }
		Secret                *struct{ SecretName string }
		PersistentVolumeClaim *struct{ ClaimName string }
	}
}

type container struct {
	Image     string
	Args      []string
	Resources struct{ Limits map[string]any }
	Env       []variable
	Ports     []struct {
		Name                    string
		ContainerPort, HostPort uint16
	}
	VolumeMounts []struct {
		Name, MountPath, SubPath string
		ReadOnly                 bool
	}
	StartupProbe, LivenessProbe, ReadinessProbe probe
	Lifecycle                                   struct {
		PreStop struct{ Exec struct{ Command []string } }
	}
}

type variable struct {
	Name, Value string
	ValueFrom   *struct{ FieldRef struct{ FieldPath string } }
}

type probe struct{ HTTPGet httpGet }

type httpGet struct{ Path, Port string }

// parse returns the objects of a rendering by KIND/NAME.
func parse(t *testing.T, rendering string) map[string]object {
	t.Helper()
	objects := map[string]object{}
	for decoder := yaml.NewDecoder(strings.NewReader(rendering)); ; {
		var document any
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return objects
		}
		check(t, err)
		text, err := json.Marshal(document) // JSON finds fields without tags
		check(t, err)
		var o object
		check(t, json.Unmarshal(text, &o))
		objects[o.Kind+"/"+o.Metadata.Name] = o
	}
}

// selects reports whether a Service leads to a pod.
func (o object) selects(p *pod) bool {
	for label, value := range o.Spec.Selector {
		if p.Metadata.Labels[label] != value {
			return false
		}
	}
	return len(o.Spec.Selector) > 0
}
