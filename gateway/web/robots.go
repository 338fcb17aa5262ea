package web

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api/access"
)

// plainRobotName matches the names that need no quotes in a shell.
var plainRobotName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._+-]*$`)

// checkRobotName is for the forms that create a robot. The API takes more names, such as those from other registries.
func checkRobotName(name string) error {
	if plainRobotName.MatchString(name) {
		return nil
	}
	const advice = "Use a name like my-robot, which begins with a letter or digit and has only ASCII letters, digits, dots, hyphens, _ and +."
	return refusedForm(fmt.Sprintf("%.80q can't be the name of a robot, since programs log in with it. %s", name, advice))
}

// robotLogin is a robot's new secret, with what programs need to use it.
type robotLogin struct {
	Robot, Secret string
	// Expires is nil for never.
	Expires *time.Time
	// Host is the registry's name; empty if no command can name it.
	Host string
}

// robotLoginOf returns nil unless the change has made a secret.
func robotLoginOf(r *http.Request, changed access.AccountAnswer) *robotLogin {
	if changed.Secret == "" {
		return nil
	}
	made := &robotLogin{Robot: changed.Account.Name, Secret: string(changed.Secret), Host: plainHost(r)}
	if secrets := changed.Account.Secrets; len(secrets) > 0 {
		made.Expires = secrets[len(secrets)-1].Expires
	}
	return made
}

// kubernetesWord matches what Kubernetes allows between the hyphens of a name.
var kubernetesWord = regexp.MustCompile(`[a-z0-9]+`)

// PullSecretName is the same after a rotation, so that the new pull secret replaces the old one.
func (l robotLogin) PullSecretName() string {
	const maxNameBytes = 253
	parts := kubernetesWord.FindAllString("atoll "+strings.ToLower(l.Robot), -1)
	name := strings.Join(parts, "-")
	name = name[:min(len(name), maxNameBytes)]
	return strings.TrimSuffix(name, "-")
}

const pullSecretFormat = `apiVersion: v1
kind: Secret
metadata:
  name: %s
type: kubernetes.io/dockerconfigjson
data:
  .dockerconfigjson: %s`

// PullSecret is a manifest for Kubernetes. A command would leave the secret in the shell's history.
func (l robotLogin) PullSecret() string {
	credentials := base64.StdEncoding.EncodeToString([]byte(l.Robot + ":" + l.Secret))
	dockerConfig := fmt.Sprintf(`{"auths":{%q:{"auth":%q}}}`, l.Host, credentials)
	encodedConfig := base64.StdEncoding.EncodeToString([]byte(dockerConfig))
	return fmt.Sprintf(pullSecretFormat, l.PullSecretName(), encodedConfig)
}

// DockerLogin is the command that asks for the secret.
func (l robotLogin) DockerLogin() string {
	escapedName := strings.ReplaceAll(l.Robot, "'", `'\''`)
	return fmt.Sprintf("docker login %s --username '%s'", l.Host, escapedName)
}

// ScriptLogin is the line for a pipeline that has the secret in a variable.
func (l robotLogin) ScriptLogin() string {
	return `echo "$ATOLL_SECRET" | ` + l.DockerLogin() + " --password-stdin"
}

const gitHubStepFormat = `- uses: docker/login-action@v3
  with:
    registry: %q
    username: %q
    password: ${{ secrets.ATOLL_SECRET }}`

// GitHubStep is the step by which a workflow of GitHub Actions logs in.
func (l robotLogin) GitHubStep() string { return fmt.Sprintf(gitHubStepFormat, l.Host, l.Robot) }
