package kubelet

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/gateway/access/login"
)

const (
	protocolVersion = "credentialprovider.kubelet.k8s.io/v1"
	maxRequestBytes = 1 << 20
)

func newCredentialsCommand() *cobra.Command {
	return &cobra.Command{
		Use: "credentials REGISTRY", Short: "Answer the kubelet as its credential provider", Args: cobra.ExactArgs(1),
		Long: `Read the kubelet's request from standard input, and print the pod's token as the login for REGISTRY.
An image of any other registry gets no login. The kubelet runs this after 'atoll kubelet setup'.`,
		Example: "  atoll kubelet credentials registry.example.net < request.json",
		RunE: func(cmd *cobra.Command, args []string) error {
			return answerKubelet(cmd.OutOrStdout(), cmd.InOrStdin(), args[0])
		},
	}
}

// answerKubelet keeps the token out of its errors, since the kubelet logs them.
func answerKubelet(out io.Writer, in io.Reader, registry string) error {
	var request struct{ APIVersion, Kind, Image, ServiceAccountToken string }
	err := json.NewDecoder(io.LimitReader(in, maxRequestBytes)).Decode(&request)
	switch {
	case err != nil || request.APIVersion != protocolVersion || request.Kind != "CredentialProviderRequest":
		return fmt.Errorf("the input is no CredentialProviderRequest of %s: 'atoll kubelet setup' has the kubelet send one", protocolVersion)
	case !strings.HasPrefix(request.Image, registry+"/"):
		return fmt.Errorf("the image %q gets no token, since this provider is for %s: run 'atoll kubelet setup' for each registry", request.Image, registry)
	case request.ServiceAccountToken == "":
		return errors.New("the kubelet has sent no service account token: run 'atoll kubelet setup' again, and restart the kubelet")
	}
	return json.NewEncoder(out).Encode(map[string]any{
		"apiVersion":    protocolVersion,
		"kind":          "CredentialProviderResponse",
		"cacheKeyType":  "Registry",
		"cacheDuration": "0s", // The kubelet already keeps the token itself.
		"auth":          map[string]any{registry: map[string]string{"username": login.IssuerUser, "password": request.ServiceAccountToken}},
	})
}
