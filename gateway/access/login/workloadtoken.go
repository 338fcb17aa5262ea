package login

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/golang-jwt/jwt/v5"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// The kinds of issuers of workloads.
const (
	Kubernetes = "kubernetes"
	GitHub     = "github"
	GitLab     = "gitlab"
)

const (
	// allPods is Kubernetes' name for the group of all service accounts. No namespace has a colon.
	allPods = "system:serviceaccounts"
	// maxWorkloadTokenBytes has room for the longest tokens, those of GitLab with 200 groups.
	maxWorkloadTokenBytes = 32 << 10
	// maxPathBytes bounds the path of a pipeline's repository.
	maxPathBytes = 512
)

// workloadToken is a token whose claims are not verified unless keyAmong finds its key.
type workloadToken struct {
	text, keyID string
	claims      jwt.MapClaims
	audiences   []string
	// signedBy remembers the keys that were tried, since issuers can share them.
	signedBy map[string]bool
}

// parseWorkloadToken returns nil for what is no token.
func parseWorkloadToken(text string) *workloadToken {
	if len(text) > maxWorkloadTokenBytes {
		return nil
	}
	token := &workloadToken{text: text, claims: jwt.MapClaims{}, signedBy: map[string]bool{}}
	parsed, _, err := jwt.NewParser().ParseUnverified(text, token.claims)
	if err != nil {
		return nil
	}
	token.keyID, _ = parsed.Header["kid"].(string)
	token.audiences, _ = token.claims.GetAudience() // One of another form matches nothing.
	return token
}

// keyAmong returns the key that has signed the token, or nil.
func (t *workloadToken) keyAmong(keys []*proto.IssuerKey) *proto.IssuerKey {
	for _, key := range keys {
		if key.GetId() == t.keyID && t.isSignedBy(key.GetPublic()) {
			return key
		}
	}
	return nil
}

func (t *workloadToken) isSignedBy(public []byte) bool {
	if _, tried := t.signedBy[string(public)]; !tried {
		parser := jwt.NewParser(jwt.WithValidMethods(issuerAlgorithms), jwt.WithoutClaimsValidation())
		_, err := parser.Parse(t.text, func(*jwt.Token) (any, error) { return x509.ParsePKIXPublicKey(public) })
		t.signedBy[string(public)] = err == nil
	}
	return t.signedBy[string(public)]
}

// claim returns a text, a number or a truth value as text. It is empty for anything else.
func (t *workloadToken) claim(name string) string { return claimText(findClaim(t.claims, name)) }

func claimText(claim any) string {
	switch value := claim.(type) {
	case string:
		return value
	case bool:
		return strconv.FormatBool(value)
	case float64:
		return strconv.FormatFloat(value, 'f', -1, 64)
	}
	return ""
}

// claimValues returns the entries of a claim that is a list, or else its one value.
func (t *workloadToken) claimValues(name string) (values []string) {
	list, isList := findClaim(t.claims, name).([]any)
	if !isList {
		list = []any{findClaim(t.claims, name)}
	}
	for _, entry := range list {
		if text := claimText(entry); text != "" {
			values = append(values, text)
		}
	}
	return values
}

// subjectAt returns the workload that the claims name, if they meet an issuer's terms.
func (t *workloadToken) subjectAt(issuer *proto.Issuer) (none policy.Subject, err error) {
	if !slices.Contains(t.audiences, issuer.GetAudience()) {
		return none, fmt.Errorf("it is for the audience %.100q: ask for a token for %q", cmp.Or(t.audiences...), issuer.GetAudience())
	}
	named := strings.TrimRight(t.claim("iss"), "/")
	if issuer.GetKind() != Kubernetes && issuer.GetUrl() != "" && named != issuer.GetUrl() {
		return none, fmt.Errorf("it is from %.100q, which is not the issuer's URL", named)
	}
	for claim, values := range metadata.RequiredClaims(issuer) {
		has := t.claimValues(claim)
		if len(has) == 0 {
			return none, fmt.Errorf("its claim %s, which the issuer requires, is missing or is no value or list of values", claim)
		}
		if !slices.ContainsFunc(has, func(value string) bool { return slices.Contains(values, value) }) {
			return none, fmt.Errorf("its claim %s is %.100q, and the issuer requires another value", claim, strings.Join(has, ", "))
		}
	}
	name, groups, err := t.names(issuer.GetKind())
	if err != nil {
		return none, err
	}
	subject, err := outsider(issuer.GetName()+":", name, groups)
	subject.Workload = true
	return subject, err
}

// names returns a workload's name and its groups.
func (t *workloadToken) names(kind string) (name string, groups []string, err error) {
	switch kind {
	case GitHub:
		return t.pipelineNames("repository", t.claim("ref"), t.claim("environment"), slices.Contains(membersEvents, t.claim("event_name")))
	case GitLab:
		return t.pipelineNames("project_path", t.gitLabRef(), t.gitLabEnvironment(), t.isByGitLabMember())
	}
	name, isAccount := strings.CutPrefix(t.claim("sub"), "system:serviceaccount:")
	if groups = podGroups(name); !isAccount || groups == nil {
		return "", nil, fmt.Errorf("its subject %.100q is no service account of Kubernetes", t.claim("sub"))
	}
	return name, groups, nil
}

// podGroups returns nil unless the name is NAMESPACE:SERVICEACCOUNT.
func podGroups(name string) []string {
	namespace, account, _ := strings.Cut(name, ":")
	if namespace == "" || account == "" || strings.Contains(account, ":") {
		return nil
	}
	return []string{namespace, allPods}
}

// GroupsOfPod returns the groups that follow from a subject of a Kubernetes cluster, and fails for one that names no pod.
// For any other subject it returns nothing.
func GroupsOfPod(store *metadata.Store, subject string) ([]string, error) {
	kind, name, _ := strings.Cut(subject, ":")
	if store.LocalIssuerOf(name).GetKind() != Kubernetes {
		return nil, nil
	}
	issuer, name, _ := strings.Cut(name, ":")
	switch groups := podGroups(name); {
	case kind == "user" && groups != nil:
		pod, err := outsider(issuer+":", name, groups)
		return pod.Groups, err
	case kind == "group" && (name == allPods || !strings.Contains(name, ":")):
		return nil, nil
	}
	return nil, fmt.Errorf("%s names no pod: a pod is user:%[2]s:NAMESPACE:SERVICEACCOUNT, in group:%[2]s:NAMESPACE", subject, issuer)
}

// pipelineNames makes a group of a pipeline's repository, of each path above it, and of the job's branch, its being for a tag or a
// protected ref, and its environment. These come from fixed claims, since the form of sub depends on the repository's age and settings.
func (t *workloadToken) pipelineNames(pathClaim, ref, environment string, byMember bool) (name string, groups []string, err error) {
	name, path := t.claim("sub"), t.claim(pathClaim)
	if name == "" || path == "" || len(path) > maxPathBytes {
		return "", nil, fmt.Errorf("it lacks the claims sub and %s of a pipeline", pathClaim)
	}
	for end := len(path); end > 0; end = strings.LastIndexByte(path[:end], '/') {
		groups = append(groups, path[:end])
	}
	if !byMember {
		return name, groups, nil
	}
	if branch, isBranch := strings.CutPrefix(ref, "refs/heads/"); isBranch {
		groups = append(groups, path+":branch:"+branch)
	} else if strings.HasPrefix(ref, "refs/tags/") {
		groups = append(groups, path+":tags")
	}
	if t.claim("ref_protected") == "true" {
		groups = append(groups, path+":protected")
	}
	if environment != "" {
		groups = append(groups, path+":environment:"+environment)
	}
	return name, groups, nil
}

// membersEvents are GitHub's events that only somebody with write access causes. Anybody can cause others, such as pull_request_target,
// issue_comment and workflow_run, and their jobs have the ref of the main branch.
var membersEvents = []string{"", "push", "create", "release", "schedule", "deployment", "workflow_dispatch", "repository_dispatch"}

func (t *workloadToken) gitLabRef() string {
	prefix := map[string]string{"branch": "refs/heads/", "tag": "refs/tags/"}[t.claim("ref_type")]
	if prefix == "" {
		return ""
	}
	return cmp.Or(t.claim("ref_path"), prefix+t.claim("ref"))
}

// gitLabEnvironment returns the one to which a job was allowed to deploy. GitLab asks for approval only for the action start, and
// lets every developer's job name an environment that is not protected. Its free edition protects only branches and tags.
func (t *workloadToken) gitLabEnvironment() string {
	isProtected := t.claim("environment_protected") == "true" || t.claim("ref_protected") == "true"
	if t.claim("environment_action") != "start" || !isProtected {
		return ""
	}
	return t.claim("environment")
}

// isByGitLabMember is false for jobs that may run a merge request's code. A child pipeline does not say what has begun its parent.
func (t *workloadToken) isByGitLabMember() bool {
	source := t.claim("pipeline_source")
	if source == "parent_pipeline" {
		return t.claim("ref_protected") == "true"
	}
	return !strings.Contains(source, "_request_event")
}
