package login

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/atollregistry/atoll/proto"
)

// recordedIssuers have fixed keys.
type recordedIssuers struct{ all []*proto.Issuer }

func (r *recordedIssuers) Issuers() []*proto.Issuer             { return r.all }
func (*recordedIssuers) IsShadowed(name string) bool            { return name == "ldap" }
func (*recordedIssuers) Await(context.Context, UnknownKey) bool { return false }

// add gives an issuer a new key. All keys have the same id.
func (r *recordedIssuers) add(t *testing.T, issuer *proto.Issuer) ed25519.PrivateKey {
	public, private, keyErr := ed25519.GenerateKey(nil)
	encoded, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		t.Fatal(keyErr, err)
	}
	issuer.Audience = "registry"
	issuer.Keys = []*proto.IssuerKey{{Id: "1", Public: encoded}}
	r.all = append(r.all, issuer)
	return private
}

func TestTokensOfWorkloads(t *testing.T) {
	var records recordedIssuers
	prod := records.add(t, &proto.Issuer{Name: "prod", Kind: Kubernetes})
	lab := records.add(t, &proto.Issuer{Name: "lab", Kind: Kubernetes, LoginLifeMs: time.Hour.Milliseconds()})
	shadowed := records.add(t, &proto.Issuer{Name: "ldap", Kind: Kubernetes})
	github := records.add(t, &proto.Issuer{Name: "gh", Kind: GitHub, Url: "https://issuer", Required: []string{"id=1", "id=123456789"}})
	gitlab := records.add(t, &proto.Issuer{Name: "ci", Kind: GitLab, Required: []string{"ref.protected=true"}})
	lax := records.add(t, &proto.Issuer{Name: "lax", Kind: GitLab})
	stranger := new(recordedIssuers).add(t, &proto.Issuer{})
	workloads := &Workloads{Keys: &records}
	now := func() time.Time { return time.Unix(10000, 0) }
	New(AuthConfig{Accounts: keysOnly{testKeys: newTestKeys()}, Workloads: workloads}, testMetrics(), testMetrics(), now)

	type claims = jwt.MapClaims
	for _, test := range []struct {
		key    any
		claims claims
		want   string
	}{
		{prod, nil, "user:prod:shop:web [prod:shop prod:system:serviceaccounts] <nil>"},
		{lab, claims{"aud": []string{"api", "registry"}}, "user:lab:shop:web [lab:shop "},
		{stranger, nil, `no issuer of this registry has the key "1"`},
		{records.all[0].GetKeys()[0].GetPublic(), nil, "no issuer of this registry has the key"},
		{jwt.UnsafeAllowNoneSignatureType, nil, "no issuer of this registry has the key"},
		{shadowed, nil, "use that name as a prefix"},
		{prod, claims{"aud": "api"}, `issuer prod, but it is for the audience "api"`},
		{prod, claims{"sub": "system:node:one"}, "no service account"},
		{prod, claims{"sub": "system:serviceaccount:shop:*"}, "is a pattern"},
		{prod, claims{"exp": 10000}, "expired at"},
		{prod, claims{"nbf": 10400}, "check the clocks"},
		{lab, claims{"exp": nil}, "never expires"},
		{lab, claims{"exp": 9999}, "<nil>"},
		{lab, claims{"exp": 9999, "iat": 6400}, "expired at"},
		{github, claims{"sub": "repo:a/b:pull_request", "repository": "a/b", "id": 123456789}, "user:gh:repo:a/b:pull_request [gh:a/b gh:a] <nil>"},
		{github, claims{"repository": "a/b", "id": "2"}, `its claim id is "2"`},
		{github, claims{"repository": "a/b", "id": "1", "iss": "https://issuer/other"}, "not the issuer's URL"},
		{github, claims{"id": "1"}, "lacks the claims"},
		{gitlab, claims{"project_path": "a/b/c", "ref": claims{"protected": true}}, "[ci:a/b/c ci:a/b ci:a] <nil>"},
		{github, claims{"repository": "a/b", "id": []string{"7", "1"}}, "<nil>"},
		{github, claims{"repository": "a/b", "id": []string{"7", "8"}}, `its claim id is "7, 8"`},
		{github, claims{"repository": "a/b", "id": "1", "ref": "refs/heads/main", "environment": "prod"}, "[gh:a/b gh:a gh:a/b:branch:main gh:a/b:environment:prod]"},
		{github, claims{"repository": "a/b", "id": "1", "ref": "refs/tags/main"}, "[gh:a/b gh:a gh:a/b:tags]"},
		{github, claims{"repository": "a/b", "id": "1", "ref": "refs/heads/main", "event_name": "pull_request_target"}, "[gh:a/b gh:a]"},
		{github, claims{"repository": "a/b", "id": "1", "ref": "refs/heads/main", "event_name": "issue_comment", "environment": "prod"}, "[gh:a/b gh:a]"},
		{github, claims{"repository": "a/b", "id": "1", "exp": 10000}, "'atoll issuer change gh --login-life TIME'"},
		{lax, claims{"project_path": "a/b", "ref": "main", "ref_type": "branch"}, "[lax:a/b lax:a lax:a/b:branch:main]"},
		{lax, claims{"project_path": "a/b", "ref": "main", "ref_type": "tag"}, "[lax:a/b lax:a lax:a/b:tags]"},
		{lax, claims{"project_path": "a/b", "ref": "main", "ref_type": "branch", "pipeline_source": "merge_request_event"}, "[lax:a/b lax:a]"},
		{lax, claims{"project_path": "a", "environment": "prod", "environment_action": "start", "environment_protected": "true"}, "[lax:a lax:a:environment:prod]"},
		{lax, claims{"project_path": "a", "environment": "prod", "environment_action": "start", "ref_protected": "true"}, "[lax:a lax:a:protected lax:a:environment:prod]"},
		{lax, claims{"project_path": "a", "environment": "prod", "environment_action": "verify", "environment_protected": "true"}, "[lax:a]"},
		{lax, claims{"project_path": "a", "environment": "prod", "environment_action": "start", "environment_protected": "false"}, "[lax:a]"},
		{lax, claims{"project_path": "a", "ref": "main", "ref_type": "branch", "pipeline_source": "parent_pipeline"}, "[lax:a]"},
		{lax, claims{"project_path": "a", "ref": "main", "ref_type": "branch", "pipeline_source": "parent_pipeline", "ref_protected": "true"}, "[lax:a lax:a:branch:main lax:a:protected]"},
		{gitlab, claims{"project_path": "a/b/c"}, "its claim ref.protected"},
	} {
		all := claims{"iss": "https://issuer", "aud": "registry", "sub": "system:serviceaccount:shop:web", "iat": 9000, "exp": 11000}
		maps.Copy(all, test.claims)
		who, err := workloads.Check(t.Context(), signWorkloadToken(t, test.key, all))
		if got := fmt.Sprint(who.Subject, who.Subject.Groups, err); !strings.Contains(got, test.want) || who.Subject.IsPerson() {
			t.Errorf("%v gives %s, want a workload with %s", test.claims, got, test.want)
		}
	}
}

func signWorkloadToken(t *testing.T, key any, claims jwt.MapClaims) string {
	var method jwt.SigningMethod = jwt.SigningMethodNone
	switch key.(type) {
	case ed25519.PrivateKey:
		method = jwt.SigningMethodEdDSA
	case []byte:
		method = jwt.SigningMethodHS256
	}
	token := jwt.NewWithClaims(method, claims)
	token.Header["kid"] = "1"
	signed, err := token.SignedString(key)
	if err != nil {
		t.Fatal(err)
	}
	return signed
}
