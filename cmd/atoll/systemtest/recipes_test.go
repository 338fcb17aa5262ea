package systemtest

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/issuertest"
)

const (
	recipeHost = "registry.example.net"
	recipeWeb  = recipeHost + "/shop/web"
)

// TestRecipes follows the manual's pages for users as ann, who owns the project shop. Each part builds on those before it.
func TestRecipes(t *testing.T) {
	besideOthers(t)
	needtest.Programs(t, "docker", "dockerd", "containerd", "podman", "helm", "oras", "kubectl", "cosign", "curl", "jq", "script")
	if !sealedOff(t) {
		return
	}
	r := &recipes{t: t, unused: codeBlocks(t, "push.md", "ci.md", "pull-secrets.md", "artifacts.md", "undo.md", "refused.md")}
	r.startMachine()
	r.startRegistry()
	r.trust()
	r.push()
	r.pipelines()
	r.pullSecrets()
	r.artifacts()
	r.undo()
	r.refusedClients()
	r.refusedByRules()
	for section, blocks := range r.unused {
		for _, block := range blocks {
			t.Errorf("the test has not used this block of %q:\n%s", section, block)
		}
	}
}

type recipes struct {
	t *testing.T
	// unused has the code blocks that the test has yet to take, by "PAGE: HEADING".
	unused     map[string][]string
	dir        string
	data       string
	password   string
	ciSecret   string
	containerd cri.ImageServiceClient
}

// startMachine gives the sealed-off test its own /etc and engines. The registry is not in 127.0.0.0/8, where docker accepts any certificate.
func (r *recipes) startMachine() {
	t := r.t
	r.dir = t.TempDir()
	r.sh(`mkdir /run/etc /run/etc-work
		mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/etc-work none /etc
		mkdir -p /etc/docker
		mount -t tmpfs none /etc/docker
		ip address add 192.0.2.1/32 dev lo`)
	filetest.Write(t, "/etc/hosts", "127.0.0.1 localhost\n192.0.2.1 "+recipeHost+"\n")
	filetest.Write(t, "/etc/containers/storage.conf", "[storage]\ndriver = 'vfs'\ngraphroot = '/run/podman-data'\nrunroot = '/run/podman-state'\n")
	filetest.Write(t, "/etc/containers/containers.conf", "[engine]\nlock_type = 'file'\nevents_logger = 'none'\ncgroup_manager = 'cgroupfs'\n")
	images, dir := startContainerd(t)
	r.containerd = images
	command(t, "ln", "-s", "/etc/containerd/certs.d", dir)
	startDaemon(t, []string{"docker", "version"}, "dockerd", "--data-root=/run/docker-data", "--containerd="+dir+"/socket",
		"--storage-driver=vfs", "--bridge=none", "--iptables=false")
	filetest.Write(t, r.dir+"/Dockerfile", "FROM scratch\nCOPY version /\n")
}

// startRegistry starts a node that issues its own certificate, as after 'atoll init'.
func (r *recipes) startRegistry() {
	r.data = r.t.TempDir()
	startDaemon(r.t, []string{"curl", "--fail", "http://127.0.0.1:5200/readyz"}, "atoll", "serve", "--bootstrap", "--name=n1", "--data="+r.data,
		"--cluster-address=127.0.0.1:5100", "--registry-listen=:443", "--registry-tls-issue="+recipeHost)
	r.password = r.operate("user add ann")
	r.operate("project add shop --owner user:ann")
}

func (r *recipes) trust() {
	r.wantQuoted("The certificate is not trusted", r.fails("docker pull "+recipeWeb))
	r.wantBackOff(recipeWeb, nil, "x509")
	fingerprint := regexp.MustCompile(`[0-9a-f]{64}`).FindString(r.operate("cluster ca registry --json"))
	r.sh(strings.ReplaceAll(r.take("push.md: Trust the registry's certificate"), "FINGERPRINT", fingerprint))
}

func (r *recipes) push() {
	r.build("web")
	r.typePassword(r.take("push.md: Log in and push with docker"))
	r.wantImage(":1.0", "web")
	r.sh("docker logout " + recipeHost) // podman would use this login.
	r.typePassword(r.take("push.md: Pull and push with podman"))
	r.wantImage(":stable", "web")
	r.typePassword(r.take("push.md: Use an access token instead of your password"))
	r.want(r.sh("atoll account secret list"), "laptop")
	r.want(r.sh("jq -r '.auths[].auth | @base64d' ~/.docker/config.json"), "ann:atoll")
}

func (r *recipes) pipelines() {
	github := issuertest.NewCluster(r.t)
	gitlab := issuertest.NewCluster(r.t)
	r.operate("issuer add gh --github --require repository=example/web --audience " + recipeHost + " --keys " + github.KeysFile)
	r.operate("issuer add ci --gitlab --require project_path=example/web --audience " + recipeHost + " --keys " + gitlab.KeysFile)
	r.run("ci.md: Allow the pipeline to push")

	r.githubJob(github, r.take("ci.md: GitHub Actions without stored secrets"))
	r.wantPusher("github", "gh:job")
	r.gitlabJob(gitlab, r.take("ci.md: GitLab CI without stored secrets"))
	r.wantPusher("gitlab", "ci:job")

	r.ciSecret = r.run("ci.md: Create a robot account for CI")
	var steps []githubStep
	r.decode(r.take("ci.md: GitHub Actions with a robot"), &steps)
	r.build(recipeWeb + ":action")
	r.job(r.githubScript(steps), "docker push "+recipeWeb+":action")
	r.wantPusher("action", "robot:shop+ci")
	r.build(recipeWeb + ":script")
	r.job(r.take("ci.md: GitLab, Jenkins and others with a robot"), "docker push "+recipeWeb+":script")
	r.wantPusher("script", "robot:shop+ci")
}

// kubectlToFiles has the real kubectl write its objects to files, since there is no API server.
const kubectlToFiles = `kubectl() {
	case "$*" in
	*--dry-run*) command kubectl "$@" ;;
	create*) command kubectl "$@" --dry-run=client --output yaml > secret.yaml ;;
	"apply --filename -") cat > secret.yaml ;;
	patch*) command kubectl create "$2" "$3" --dry-run=client --output yaml | command kubectl patch --local --filename - --output yaml "${@:4}" ;;
	*) return 1 ;;
	esac
}`

func (r *recipes) pullSecrets() {
	var pod, account kubernetesObject
	r.sh(kubectlToFiles, r.take("pull-secrets.md: Create a pull secret"))
	r.decode(r.take("pull-secrets.md: Add imagePullSecrets to a pod"), &pod)
	image := pod.Spec.Containers[0].Image
	first := r.pullSecret(pod.Metadata.Namespace, pod.Spec.PullSecrets[0].Name)
	r.want(r.podPull(image, first), imageID(r.t, "web"))
	r.want(r.fails(dockerLogin(first.GetUsername(), first.GetPassword()), "docker push "+image), "lacks the permission to push")

	r.decode(r.sh(kubectlToFiles, r.take("pull-secrets.md: Add the secret to a service account")), &account)
	r.sh(kubectlToFiles, r.take("pull-secrets.md: Rotate the pull secret"))
	second := r.pullSecret(pod.Metadata.Namespace, account.PullSecrets[0].Name)
	r.want(r.podPull(image, first), imageID(r.t, "web"))
	r.operate("robot revoke shop+pods " + first.GetPassword())
	r.want(r.podPull(image, second), imageID(r.t, "web"))

	r.wantBackOff(image, nil, "pull access denied")
	r.wantBackOff(image, first, "401 Unauthorized")
	r.wantBackOff(recipeHost+"/blog/web:1.0", second, "403 Forbidden")
	r.wantBackOff(recipeWeb+":none", second, "not found")
}

func (r *recipes) artifacts() {
	trust := r.take("artifacts.md: Log in with helm and oras")
	r.sh("helm create web")
	r.want(r.sh(trust, r.take("artifacts.md: Push and pull a Helm chart")), "helm.sh/chart: web-1.4.0")

	filetest.Write(r.t, r.dir+"/README.md", "# Shop")
	filetest.Write(r.t, r.dir+"/shopctl", "a program")
	r.sh(trust, r.take("artifacts.md: Push and pull files"))
	r.sh("cmp shopctl tools/shopctl")

	filetest.Write(r.t, r.dir+"/model.safetensors", string(randomBytes(2<<20)))
	r.sh(trust, r.take("artifacts.md: Push a model"))
	r.want(r.sh("atoll image show shop/model:7 --json | jq .kind"), "model")
	r.run("artifacts.md: Download a model into a folder")
	r.sh("cmp model.safetensors models/7/model.safetensors")
}

func (r *recipes) undo() {
	const mistake = recipeWeb + ":stable"
	r.build(mistake)
	r.sh("docker push " + mistake)
	r.wantImage(":stable", mistake)
	digest := r.sh("atoll image show shop/web:stable --json | jq -r .digest")
	r.run("undo.md: Restore an overwritten or deleted tag")
	r.wantImage(":stable", "web")

	r.sh("atoll image delete shop/web@" + digest)
	digits := strings.TrimPrefix(digest, "sha256:")[:6]
	r.sh(strings.ReplaceAll(r.take("undo.md: Restore a deleted image"), "DIGEST", digits))
	r.wantImage("@"+digest, mistake)

	r.sh("atoll repository delete shop/web")
	r.run("undo.md: Restore a deleted repository")
	r.wantImage(":1.0", "web")
	r.want(r.run("undo.md: See who changed what"), "robot:shop+ci")

	r.operate("user add leaver")
	r.operate("user remove leaver")
	tombstones := strings.NewReplacer("atoll ", "", "user:ann", "user:leaver").Replace(r.take("undo.md: Tombstones"))
	list, lift, _ := strings.Cut(strings.TrimSpace(tombstones), "\n")
	r.want(r.operate(list), "leaver")
	r.want(r.operate(lift), "lifted 1 tombstone")

	r.run("push.md: Copy or rename an image")
	r.want(r.operate("image show --json shop/site:1.0"), imageID(r.t, "web"))
	r.sh("atoll tag restore shop/web:1.0", "atoll repository delete shop/site")
}

func (r *recipes) refusedClients() {
	r.run("refused.md: Why was I refused?") // atoll why
	r.run("refused.md: Why was I refused?") // atoll check
	r.wantQuoted("You are not logged in", r.fails(withoutLogins, "docker pull "+recipeWeb+":1.0"), r.fails(withoutLogins, "docker push "+recipeWeb+":1.0"))
	r.wantQuoted("The login fails", r.fails(dockerLogin("ci", r.ciSecret)))

	r.build(recipeHost + "/shop/api")
	r.wantQuoted("Permission denied", r.fails(dockerLogin("shop+ci", r.ciSecret), "docker push "+recipeHost+"/shop/api"))
	r.want(r.run("refused.md: Permission denied"), "owner")

	r.wantQuoted("The image is not found", r.fails("docker pull "+recipeWeb))
	r.want(r.run("refused.md: The image is not found"), "stable")
}

func (r *recipes) refusedByRules() {
	r.sh("COSIGN_PASSWORD= cosign generate-key-pair")
	r.operate("security signer add release --key cosign.pub")
	filetest.Write(r.t, r.dir+"/rules.yaml", "immutable: [{tags: ['1.*']}]\ngates: [{signed-by: [release], mode: enforce}]\n")
	r.sh("atoll project rules shop rules.yaml --stop-images")
	r.build(recipeWeb + ":1.0")
	r.wantQuoted("The tag is immutable", r.fails("docker push "+recipeWeb+":1.0"))

	r.sh("atoll gate ban shop/web:script --reason broken")
	unsigned := r.fails(dockerLogin("shop+ci", r.ciSecret), "docker pull "+recipeWeb+":1.0")
	banned := r.fails("docker pull " + recipeWeb + ":script")
	r.wantQuoted("A gate or a ban stops the image", unsigned, banned)
	r.want(r.fails(r.take("refused.md: A gate or a ban stops the image")), "not signed by release")

	r.operate("project change shop --quota 1MiB")
	r.build(recipeWeb + ":2.0")
	r.wantQuoted("The quota is exceeded", r.fails("docker push "+recipeWeb+":2.0"))
	r.want(r.run("refused.md: The quota is exceeded"), "shop/model")
}

func recipePage(t *testing.T, name string) string {
	t.Helper()
	return filetest.Read(t, "../../../docs/"+name)
}

// codeBlocks returns those of pages of the manual, by "PAGE: HEADING".
func codeBlocks(t *testing.T, pages ...string) map[string][]string {
	t.Helper()
	headingOrBlock := regexp.MustCompile("(?ms)^#+ ([^\n]+)|```[^\n]*\n(.*?)```")
	blocks := map[string][]string{}
	for _, page := range pages {
		section := page
		for _, match := range headingOrBlock.FindAllStringSubmatch(recipePage(t, page), -1) {
			if match[1] != "" {
				section = page + ": " + match[1]
			} else {
				blocks[section] = append(blocks[section], match[2])
			}
		}
	}
	return blocks
}

// take returns the next code block of a section.
func (r *recipes) take(section string) string {
	r.t.Helper()
	blocks := r.unused[section]
	if len(blocks) == 0 {
		r.t.Fatalf("%q has no further code block", section)
	}
	r.unused[section] = blocks[1:]
	return blocks[0]
}

func (r *recipes) run(section string) string {
	r.t.Helper()
	return r.sh(r.take(section))
}

func (r *recipes) bash(lines []string) []string {
	return []string{"env", "--chdir=" + r.dir, "bash", "-euo", "pipefail", "-c", strings.Join(lines, "\n")}
}

func (r *recipes) sh(lines ...string) string {
	r.t.Helper()
	return command(r.t, r.bash(lines)...)
}

// fails returns what a script prints that must fail.
func (r *recipes) fails(lines ...string) string {
	r.t.Helper()
	out, err := tryCommand(r.t, r.bash(lines)...)
	if err == nil {
		r.t.Fatalf("%q was not refused:\n%s", lines, out)
	}
	return out
}

// typePassword runs a script on a terminal, where ann types her password.
func (r *recipes) typePassword(script string) {
	r.t.Helper()
	filetest.Write(r.t, r.dir+"/recipe.sh", script)
	r.sh("script --quiet --return --command 'bash -euo pipefail recipe.sh' /dev/null <<< " + r.password)
}

func (r *recipes) operate(args string) string {
	r.t.Helper()
	return r.sh("atoll " + args + " --data " + r.data)
}

// build makes a local image that differs from all others.
func (r *recipes) build(name string) {
	r.t.Helper()
	filetest.Write(r.t, r.dir+"/version", name)
	r.sh("docker build --tag " + name + " .")
}

func (r *recipes) decode(text string, into any) {
	r.t.Helper()
	if err := yaml.Unmarshal([]byte(text), into); err != nil {
		r.t.Fatalf("%v:\n%s", err, text)
	}
}

func (r *recipes) want(out, part string) {
	r.t.Helper()
	if !strings.Contains(out, part) {
		r.t.Errorf("%q is not in:\n%s", part, out)
	}
}

// wantImage checks that a tag or digest of shop/web names a local image.
func (r *recipes) wantImage(reference, local string) {
	r.t.Helper()
	r.want(r.operate("image show --json shop/web"+reference), imageID(r.t, local))
}

func (r *recipes) wantPusher(tag, account string) {
	r.t.Helper()
	r.want(r.operate("tag history shop/web:"+tag), account)
}

// wantQuoted checks that clients have printed each line that a section of refused.md quotes.
func (r *recipes) wantQuoted(heading string, printed ...string) {
	r.t.Helper()
	for line := range strings.Lines(r.take("refused.md: " + heading)) {
		r.want(strings.Join(printed, "\n"), strings.TrimSpace(line))
	}
}

// withoutLogins hides ann's login from docker for the rest of a script.
const withoutLogins = "export DOCKER_CONFIG=$(mktemp --directory --tmpdir=/run)"

const dockerLoginFormat = "docker login %s --username %s --password-stdin <<< %s"

func dockerLogin(name, password string) string {
	return withoutLogins + "\n" + fmt.Sprintf(dockerLoginFormat, recipeHost, name, password)
}

// job runs a script as a fresh CI runner does.
func (r *recipes) job(lines ...string) {
	r.t.Helper()
	r.sh(withoutLogins, "ATOLL_SECRET="+r.ciSecret, strings.Join(lines, "\n"))
}

type githubStep struct {
	ID, Uses, Run string
	With          struct{ Registry, Username, Password string }
}

// githubJob stands in for GitHub's runner and its token service. The commit is "github".
func (r *recipes) githubJob(issuer *issuertest.Cluster, text string) {
	var workflow struct {
		Jobs map[string]struct {
			Permissions map[string]string
			Steps       []githubStep
		}
	}
	r.decode(text, &workflow)
	job := workflow.Jobs["push"]
	tokens := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if job.Permissions["id-token"] != "write" || q.Header.Get("Authorization") != "Bearer runner" {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		fmt.Fprintf(w, `{"value": %q}`, issuer.Sign(map[string]any{
			"sub": "job", "repository": "example/web", "aud": q.FormValue("audience"),
			"event_name": "push", "ref": "refs/heads/main", "ref_protected": "true",
		}))
	}))
	defer tokens.Close()
	r.job("GITHUB_SHA=github", "ACTIONS_ID_TOKEN_REQUEST_TOKEN=runner", "ACTIONS_ID_TOKEN_REQUEST_URL="+tokens.URL+"/?v=2", r.githubScript(job.Steps))
}

// githubScript translates steps and their expressions into a shell script.
func (r *recipes) githubScript(steps []githubStep) string {
	var lines []string
	for _, step := range steps {
		switch action, _, _ := strings.Cut(step.Uses, "@"); action {
		case "":
			lines = append(lines, "GITHUB_OUTPUT=output-"+step.ID, step.Run)
		case "docker/login-action":
			lines = append(lines, fmt.Sprintf(dockerLoginFormat, step.With.Registry, step.With.Username, step.With.Password))
		case "actions/checkout": // The Dockerfile is there already.
		default:
			r.t.Fatalf("the test can't stand in for the action %s", action)
		}
	}
	script := strings.Join(lines, "\n")
	script = regexp.MustCompile(`\{\{ secrets\.(\w+) }}`).ReplaceAllString(script, "$1")
	return regexp.MustCompile(`\{\{ steps\.(\w+)\.outputs\.(\w+) }}`).ReplaceAllString(script, "(sed -n s/^$2=//p output-$1)")
}

// gitlabJob stands in for GitLab's runner. The commit is "gitlab".
func (r *recipes) gitlabJob(issuer *issuertest.Cluster, text string) {
	var jobs map[string]struct {
		Tokens map[string]struct{ Aud string } `yaml:"id_tokens"`
		Script []string
	}
	r.decode(text, &jobs)
	lines := []string{"CI_COMMIT_SHA=gitlab"}
	for name, token := range jobs["push"].Tokens {
		lines = append(lines, name+"="+issuer.Sign(map[string]any{
			"sub": "job", "project_path": "example/web", "aud": token.Aud,
			"pipeline_source": "push", "ref_type": "branch", "ref": "main", "ref_protected": "true",
		}))
	}
	r.job(append(lines, jobs["push"].Script...)...)
}

// kubernetesObject has the fields of a secret, a service account and a pod that decide a pull.
type kubernetesObject struct {
	Metadata    struct{ Namespace, Name string }
	Data        map[string]string
	PullSecrets []struct{ Name string } `yaml:"imagePullSecrets"`
	Spec        struct {
		PullSecrets []struct{ Name string } `yaml:"imagePullSecrets"`
		Containers  []struct{ Image string }
	}
}

// pullSecret returns the login that a kubelet would find in the secret that kubectl has made.
func (r *recipes) pullSecret(namespace, name string) *cri.AuthConfig {
	r.t.Helper()
	var secret kubernetesObject
	r.decode(r.sh("cat secret.yaml"), &secret)
	if secret.Metadata.Namespace != namespace || secret.Metadata.Name != name {
		r.t.Fatalf("the secret is %+v, but the pod needs %s/%s", secret.Metadata, namespace, name)
	}
	text, err := base64.StdEncoding.DecodeString(secret.Data[".dockerconfigjson"])
	if err != nil {
		r.t.Fatal(err)
	}
	var config struct {
		Auths map[string]struct{ Username, Password string }
	}
	r.decode(string(text), &config)
	return &cri.AuthConfig{Username: config.Auths[recipeHost].Username, Password: config.Auths[recipeHost].Password}
}

// podPull asks containerd as a kubelet does, and returns the image's id or the error.
func (r *recipes) podPull(image string, login *cri.AuthConfig) string {
	pulled, err := r.containerd.PullImage(r.t.Context(), &cri.PullImageRequest{Image: &cri.ImageSpec{Image: image}, Auth: login})
	if err != nil {
		return err.Error()
	}
	return pulled.GetImageRef()
}

// wantBackOff checks a row of the table about ImagePullBackOff.
func (r *recipes) wantBackOff(image string, login *cri.AuthConfig, message string) {
	r.t.Helper()
	r.want(recipePage(r.t, "pull-secrets.md"), "| `"+message+"` |")
	r.want(r.podPull(image, login), message)
}
