package cluster

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/kubeapi"
	"github.com/atollregistry/atoll/node/cluster/identity"
)

const (
	// chartCertsTimeout bounds all requests to Kubernetes together. The chart's Job then tries again.
	chartCertsTimeout = time.Minute
	// maxObjectBytes bounds an answer of Kubernetes, which stores no more than 1 MiB in a Secret.
	maxObjectBytes = 4 << 20
)

// keepAnnotations stop Helm and Argo CD from deleting an object that no rendering has. They matter most on the objects that earlier
// charts have rendered, since these tools count those as their own.
var keepAnnotations = map[string]string{
	"helm.sh/resource-policy":            "keep",
	"argocd.argoproj.io/sync-options":    "Prune=false,Delete=false",
	"argocd.argoproj.io/compare-options": "IgnoreExtraneous",
}

// chartCerts says which certificates a release of the chart needs.
type chartCerts struct {
	namespace string
	// authority and registry are names of Secrets; empty for one that is not needed.
	authority, registry string
	hosts               []string
	labels              map[string]string
}

func newChartCertsCommand() *cobra.Command {
	var certs chartCerts
	cmd := &cobra.Command{
		Use:   "certs NAMESPACE",
		Short: "Create the Helm chart's certificates, unless they exist",
		Long: `The Helm chart runs this in a pod, at an installation and at each upgrade. It creates the
Secrets that are missing, and never changes a certificate that exists.

The Secret of --registry gets a ConfigMap of the same name, with the CA that clients trust.
The command fails if that Secret exists, and its certificate lacks one of the hosts.`,
		Example: "  atoll upgrade certs registry --authority atoll-authority --registry atoll-tls --host atoll.registry.svc",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			client, err := kubeapi.Open(kubeapi.ServiceAccountFolder)
			if err != nil {
				return fmt.Errorf("this command %w: elsewhere, use 'atoll cluster certs'", err)
			}
			defer client.Close()
			ctx, cancel := context.WithTimeout(cmd.Context(), chartCertsTimeout)
			defer cancel()
			certs.namespace = args[0]
			if err := certs.ensure(ctx, client); err != nil {
				return err
			}
			return cli.Printf(cmd, struct{}{}, "the namespace %s has the certificates\n", certs.namespace)
		},
	}
	cmd.Flags().StringVar(&certs.authority, "authority", "", "the `SECRET` for the nodes' CA")
	cmd.Flags().StringVar(&certs.registry, "registry", "", "the `SECRET` for the certificate that clients see")
	cmd.Flags().StringSliceVar(&certs.hosts, "host", nil, "a `NAME` or address by which clients reach the registry")
	cmd.Flags().StringToStringVar(&certs.labels, "label", nil, "a label for the objects, as `KEY=VALUE`")
	cmd.MarkFlagsOneRequired("authority", "registry")
	cmd.MarkFlagsRequiredTogether("registry", "host")
	return cmd
}

// ensure can be repeated after a failure at any point, and may run twice at once.
func (c chartCerts) ensure(ctx context.Context, client *kubeapi.Client) error {
	if c.authority != "" {
		if err := c.ensureAuthority(ctx, client); err != nil {
			return err
		}
	}
	if c.registry != "" {
		return c.ensureRegistry(ctx, client)
	}
	return nil
}

func (c chartCerts) ensureAuthority(ctx context.Context, client *kubeapi.Client) error {
	cert, key, err := identity.NewAuthorityPEM()
	if err != nil {
		return err
	}
	secret := c.newSecret(c.authority, map[string][]byte{"tls.crt": cert, "tls.key": key})
	secret.Immutable = true // Pods with different authorities would not trust each other.
	_, err = c.createOrKeep(ctx, client, secret)
	return err
}

func (c chartCerts) ensureRegistry(ctx context.Context, client *kubeapi.Client) error {
	ca, cert, key, err := identity.NewRegistryPEM(c.hosts)
	if err != nil {
		return err
	}
	secret := c.newSecret(c.registry, map[string][]byte{"ca.crt": ca, "tls.crt": cert, "tls.key": key})
	secret.Metadata.Annotations["atoll/hosts"] = strings.Join(c.hosts, ",") // With this, Helm refuses other hosts before it changes anything.
	stored, err := c.createOrKeep(ctx, client, secret)
	if err != nil {
		return err
	}
	if err := c.publishCA(ctx, client, stored.Data["ca.crt"]); err != nil {
		return err
	}
	pair, err := tls.X509KeyPair(stored.Data["tls.crt"], stored.Data["tls.key"])
	if err != nil {
		return fmt.Errorf("the Secret %s has no certificate with its key (%w): delete it, and give all clients the new ca.crt", c.registry, err)
	}
	for _, host := range c.hosts {
		if pair.Leaf.VerifyHostname(host) != nil {
			const remedy = "delete it and give all clients the new ca.crt, or name a certificate in tls.secretName"
			return fmt.Errorf("the Secret %s was not made for %s: %s", c.registry, host, remedy)
		}
	}
	return nil
}

// kubernetesObject is a Secret, whose data are bytes, or a ConfigMap, whose data are texts. As a patch, it changes only what is set.
type kubernetesObject[Content []byte | string] struct {
	APIVersion string             `json:"apiVersion,omitzero"`
	Kind       string             `json:"kind,omitzero"`
	Metadata   kubernetesMetadata `json:"metadata"`
	Type       string             `json:"type,omitzero"`
	Immutable  bool               `json:"immutable,omitzero"`
	Data       map[string]Content `json:"data,omitzero"`
}

type kubernetesMetadata struct {
	Name        string            `json:"name"`
	Labels      map[string]string `json:"labels,omitzero"`
	Annotations map[string]string `json:"annotations"`
}

type kubernetesSecret = kubernetesObject[[]byte]

func (c chartCerts) newMetadata(name string) kubernetesMetadata {
	return kubernetesMetadata{Name: name, Labels: c.labels, Annotations: maps.Clone(keepAnnotations)}
}

func (c chartCerts) newSecret(name string, data map[string][]byte) kubernetesSecret {
	return kubernetesSecret{APIVersion: "v1", Kind: "Secret", Metadata: c.newMetadata(name), Type: "kubernetes.io/tls", Data: data}
}

// createOrKeep returns the Secret that Kubernetes has afterwards. One that exists gets only labels and annotations.
func (c chartCerts) createOrKeep(ctx context.Context, client *kubeapi.Client, secret kubernetesSecret) (stored kubernetesSecret, err error) {
	name := secret.Metadata.Name
	answer, err := c.patchOrCreate(ctx, client, "secrets", name, kubernetesSecret{Metadata: c.newMetadata(name)}, secret)
	if err != nil {
		return stored, fmt.Errorf("create the Secret %s unless it exists: %w", name, err)
	}
	if err := json.Unmarshal(answer, &stored); err != nil {
		return stored, fmt.Errorf("read the Secret %s: %w", name, err)
	}
	return stored, nil
}

// publishCA is for the edges and the reporter. If their pods named the Secret, every host could read the registry's key.
func (c chartCerts) publishCA(ctx context.Context, client *kubeapi.Client, ca []byte) error {
	configMap := kubernetesObject[string]{
		APIVersion: "v1", Kind: "ConfigMap", Metadata: c.newMetadata(c.registry), Data: map[string]string{"ca.crt": string(ca)},
	}
	if _, err := c.patchOrCreate(ctx, client, "configmaps", c.registry, configMap, configMap); err != nil {
		return fmt.Errorf("write the ConfigMap %s: %w", c.registry, err)
	}
	return nil
}

var (
	errObjectMissing = errors.New("it does not exist in Kubernetes, or its namespace does not")
	errObjectExists  = errors.New("it exists in Kubernetes")
)

// patchOrCreate patches an object, or creates it if it is missing, and returns it as it is stored. The patch comes first, since a quota
// may refuse a creation before Kubernetes notices that the object exists. Of two creations at once, Kubernetes refuses one.
func (c chartCerts) patchOrCreate(ctx context.Context, client *kubeapi.Client, resource, name string, patch, whole any) ([]byte, error) {
	collection := "api/v1/namespaces/" + c.namespace + "/" + resource
	stored, err := sendObject(ctx, client, http.MethodPatch, collection+"/"+name, patch)
	if errors.Is(err, errObjectMissing) {
		stored, err = sendObject(ctx, client, http.MethodPost, collection, whole)
	}
	if errors.Is(err, errObjectExists) {
		stored, err = sendObject(ctx, client, http.MethodPatch, collection+"/"+name, patch)
	}
	return stored, err
}

// sendObject returns the body of the answer. Errors: errObjectMissing, errObjectExists.
func sendObject(ctx context.Context, client *kubeapi.Client, method, path string, object any) ([]byte, error) {
	body, err := json.Marshal(object)
	if err != nil {
		return nil, err
	}
	response, err := client.Do(ctx, method, path, body)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(response.Body, maxObjectBytes))
	if err != nil {
		return nil, err
	}
	switch response.StatusCode {
	case http.StatusOK, http.StatusCreated:
		return answer, nil
	case http.StatusNotFound:
		return nil, errObjectMissing
	case http.StatusConflict:
		return nil, errObjectExists
	}
	var refusal struct{ Message string }
	_ = json.Unmarshal(answer, &refusal) // The status has to do if a proxy has answered.
	return nil, fmt.Errorf("the API server of Kubernetes answered %s: %s", response.Status, refusal.Message)
}
