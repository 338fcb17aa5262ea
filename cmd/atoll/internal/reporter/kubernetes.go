package reporter

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/internal/kubeapi"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

// listedResources are those that the chart's reporter may list.
var listedResources = []string{
	"api/v1/pods", "apis/apps/v1/deployments", "apis/apps/v1/statefulsets", "apis/apps/v1/daemonsets", "apis/batch/v1/cronjobs", "apis/batch/v1/jobs",
	"apis/apps/v1/replicasets", "api/v1/nodes",
}

// optionalResources says what is not held if a role lacks a resource. The rest is still reported then.
var optionalResources = map[string]string{"replicasets": "replicasets, so no target of a rollback is held", "nodes": "nodes, so no pause image is held"}

// pauseImage finds, in the JSON of a node's images, the usual names of the one that every pod needs and none names.
var pauseImage = regexp.MustCompile(`"[^"]*[/-]pause(-\w+)?[:@][^/"]+"`)

// kubernetesObject is a node, a pod, or anything with a template of one. It has only the fields that name images and places.
type kubernetesObject struct {
	Kind     string
	Metadata struct {
		Namespace, Name string
		OwnerReferences []struct{ Kind, Name string }
		Labels          struct {
			TemplateHash string `json:"pod-template-hash"`
		}
	}
	Spec     podSpec
	Template *podTemplate
	Status   struct {
		ContainerStatuses, InitContainerStatuses, EphemeralContainerStatuses []containerStatus
		Images                                                               json.RawMessage // Other kinds than Node may give it any form.
	}
}

type podTemplate struct{ Spec podSpec }

type podSpec struct {
	Containers, InitContainers, EphemeralContainers []struct{ Name, Image string }
	Volumes                                         []struct{ Image struct{ Reference string } }
	Template, JobTemplate                           *podTemplate
	Replicas                                        json.RawMessage
}

type containerStatus struct {
	Name, ImageID string
	VolumeMounts  []struct {
		VolumeStatus struct{ Image struct{ ImageRef string } }
	}
}

func (o kubernetesObject) addTo(l *list) error {
	place, ids := o.place(), map[string]string{}
	for _, quoted := range pauseImage.FindAllString(string(o.Status.Images), -1) {
		l.add(place, strings.Trim(quoted, `"`))
	}
	for _, status := range slices.Concat(o.Status.ContainerStatuses, o.Status.InitContainerStatuses, o.Status.EphemeralContainerStatuses) {
		ids[status.Name] = status.ImageID
		for _, mount := range status.VolumeMounts {
			l.add(place, "", mount.VolumeStatus.Image.ImageRef)
		}
	}
	for t := cmp.Or(o.Template, &podTemplate{o.Spec}); t != nil; t = cmp.Or(t.Spec.JobTemplate, t.Spec.Template) {
		for _, container := range slices.Concat(t.Spec.Containers, t.Spec.InitContainers, t.Spec.EphemeralContainers) {
			l.add(place, container.Image, ids[container.Name])
		}
		for _, volume := range t.Spec.Volumes {
			l.add(place, volume.Image.Reference)
		}
	}
	return nil
}

// scheduledJob is the name of a CronJob's job, which ends with its minute since 1970.
var scheduledJob = regexp.MustCompile(`^(.+)-\d{8}$`)

// place names the workload, like shop/deployment/web, so that a pod which is replaced changes no report.
func (o kubernetesObject) place() string {
	kind, name := o.Kind, o.Metadata.Name
	if owners := o.Metadata.OwnerReferences; len(owners) > 0 && len(o.Spec.Containers) > 0 {
		kind, name = owners[0].Kind, owners[0].Name
	}
	isIdle := string(o.Spec.Replicas) == "0" // An earlier revision keeps its own name, since its Deployment does not run it.
	if deployment, found := strings.CutSuffix(name, "-"+o.Metadata.Labels.TemplateHash); found && kind == "ReplicaSet" && !isIdle {
		kind, name = "Deployment", deployment
	}
	if kind == "Job" && scheduledJob.MatchString(name) {
		kind, name = "CronJob", scheduledJob.ReplaceAllString(name, "$1")
	}
	return path.Join(o.Metadata.Namespace, strings.ToLower(kind), name)
}

// askKubernetes adds all workloads of the cluster in which this process runs. The folder has its service account's token.
func (l *list) askKubernetes(ctx context.Context, folder string) error {
	client, err := kubeapi.Open(folder)
	if err != nil {
		return fmt.Errorf("--from kubernetes %w: elsewhere, give the output of kubectl", err)
	}
	defer client.Close()
	for _, resource := range listedResources {
		if err := l.readResource(ctx, client, resource); err != nil {
			return fmt.Errorf("list the %s of Kubernetes: %w", path.Base(resource), err)
		}
	}
	return nil
}

// maxSetbacks bounds the failed pages of one resource, and maxBusyPause the pause after each.
const maxSetbacks, maxBusyPause = 8, 30 * time.Second

// setback is an answer after which the list can go on: from its beginning if the place in it has expired.
type setback struct {
	status    string
	pause     time.Duration
	isExpired bool
}

func (s *setback) Error() string {
	return "it keeps answering " + s.status + ": check the load of the API server"
}

// readResource reads all pages. One that is read twice adds nothing.
func (l *list) readResource(ctx context.Context, client *kubeapi.Client, resource string) error {
	for page, setbacks := "", 0; ; {
		next, err := l.readPage(ctx, client, resource, page)
		met, isSetback := errors.AsType[*setback](err)
		switch {
		case err == nil && next != "":
			page = next
			continue
		case !isSetback || setbacks == maxSetbacks:
			return err
		case met.isExpired:
			page = ""
		}
		setbacks++
		pause := cmp.Or(met.pause, loop.Backoff{First: 100 * time.Millisecond, Max: maxBusyPause}.After(setbacks))
		if err := loop.Sleep(ctx, min(pause, maxBusyPause)); err != nil {
			return err
		}
	}
}

func (l *list) readPage(ctx context.Context, client *kubeapi.Client, resource, page string) (next string, _ error) {
	response, err := client.Do(ctx, http.MethodGet, resource+"?limit=500&continue="+url.QueryEscape(page), nil)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }() // only read
	if gap := optionalResources[path.Base(resource)]; gap != "" && response.StatusCode == http.StatusForbidden {
		l.gaps = append(l.gaps, "the service account may not list "+gap+": add that to its ClusterRole")
		return "", nil
	}
	switch status, pause := response.StatusCode, outbound.RetryAfter(response.Header, time.Now()); {
	case status == http.StatusGone, status == http.StatusTooManyRequests, status >= http.StatusInternalServerError && pause > 0:
		return "", &setback{response.Status, pause, status == http.StatusGone}
	case status >= http.StatusInternalServerError:
		return "", fmt.Errorf("it answered %s: check the API server", response.Status)
	}
	decoder := newDecoder(response.Body)
	if begin, _ := decoder.ReadToken(); response.StatusCode != http.StatusOK || begin.Kind() != jsontext.KindBeginObject {
		return "", fmt.Errorf("it answered %s, and no list: check that the service account may list them in all namespaces", response.Status)
	}
	return l.readObject(decoder)
}
