package nodetest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

// hubSite has an upstream from which everybody may pull, and lets ann create projects.
type hubSite struct {
	*projectSite
	hub *registrytest.Registry
}

// An image of the upstream has theirLayer, and ourImage can be pushed without a blob.
var theirLayer = Bytes(7, 100)

const ourImage = `{"schemaVersion": 2, "mediaType": "application/vnd.oci.image.index.v1+json", "manifests": [], "annotations": {"by": "the team"}}`

func (s hubSite) wantTheirs(who, image string) {
	s.t.Helper()
	s.want(http.StatusOK, who, "GET /v2/"+image, "", Digest(theirLayer))
}

func (s hubSite) wantOurs(who, image string) {
	s.t.Helper()
	s.want(http.StatusOK, who, "GET /v2/"+image, "", "the team")
}

func (s hubSite) put(status int, repository string, texts ...string) {
	s.t.Helper()
	s.want(status, "ann", "PUT /v2/"+repository+"/manifests/v1", ourImage, texts...)
}

func (s hubSite) wantWarning(answer, text string) {
	s.t.Helper()
	if _, warnings, _ := strings.Cut(answer, `"warnings"`); !strings.Contains(warnings, text) || text == "" && warnings != "" {
		s.t.Errorf("got %s, want the warning %q", answer, text)
	}
}

// TestProjectsReplaceNoImages shows that a project is no way to give the clients of a mirror another image than they have asked for.
func TestProjectsReplaceNoImages(t *testing.T) {
	t.Parallel()
	s := hubSite{startProjectSite(t, "ann"), registrytest.New(t, registrytest.Options{})}
	s.cluster.setPolicy(adminRule + "- {repositories: ['docker.io/**'], subjects: [anonymous], rights: [pull]}\n")
	s.operate("PUT /settings/projects.self-service?value=true", "")
	for _, name := range []string{"library/nginx", "library/acme", "library/redis", "bitnami/redis", "acme/tool", "acme/blobs", "early/app", "payments/app"} {
		s.hub.Image(name, "v1", theirLayer)
	}
	for _, test := range []func(hubSite){becomesDefault, reservesNames, refusesTheirNames, givesWay, keepsOperatorsNames, guardsTheCache} {
		test(s)
	}
}

// becomesDefault adds the upstream when a user's project has images.
func becomesDefault(s hubSite) {
	s.want(http.StatusOK, "ann", "POST /projects", `{"name": "early", "visibility": "public"}`)
	for _, name := range []string{"early/app", "early/own", "early/gone"} {
		s.put(http.StatusCreated, name)
	}
	s.want(http.StatusOK, "ann", "DELETE /repository?repository=early/gone", "")
	s.hub.Image("early/gone", "v1", theirLayer)
	s.want(http.StatusNotFound, "anonymous", "GET /v2/early/app/manifests/v1?ns=docker.io", "")
	s.wantWarning(s.operate("POST /upstreams", `{"name": "docker.io", "url": "`+s.hub.URL+`"}`), "")

	// The names stay the cluster's, whatever the upstream has or says.
	mend := s.hub.On("", registrytest.Status(http.StatusInternalServerError))
	s.wantOurs("anonymous", "early/own/manifests/v1")
	mend()
	s.wantOurs("anonymous", "early/app/manifests/v1")
	s.wantTheirs("anonymous", "early/app/manifests/v1?ns=docker.io")
	s.want(http.StatusNotFound, "anonymous", "GET /v2/early/gone/manifests/v1", "")

	s.operate("DELETE /tombstones?name=early/gone", "")
	s.wantTheirs("anonymous", "early/gone/manifests/v1")
	for _, request := range []string{"/repository/restore?", "/tag/restore?tag=v1&", "/image/restore?digest=" + Digest([]byte(ourImage)) + "&"} {
		s.want(http.StatusConflict, "ann", "POST "+request+"repository=early/gone", "", "--adopt")
	}
	s.want(http.StatusOK, "ann", "POST /image/copy?repository=early/app&reference=v1&to=early/moved", "")
	s.wantOurs("anonymous", "early/moved/manifests/v1")
}

func reservesNames(s hubSite) {
	s.wantTheirs("anonymous", "bitnami/redis/manifests/v1")
	s.wantTheirs("anonymous", "library/nginx/manifests/v1")
	for _, name := range []string{"bitnami", "nginx", "library"} {
		s.want(http.StatusConflict, "ann", "POST /projects", `{"name": "`+name+`"}`)
	}
	for _, name := range []string{"docker.io", "index.docker.io", "registry-1.docker.io", "quay.io", "localhost"} {
		s.want(http.StatusForbidden, "ann", "POST /projects", `{"name": "`+name+`"}`, "name of a registry")
	}
}

func refusesTheirNames(s hubSite) {
	s.want(http.StatusOK, "ann", "POST /projects", `{"name": "acme", "visibility": "public"}`)
	s.put(http.StatusCreated, "acme/app")
	for _, patterns := range []string{"library/*", "**"} { // Clients fall back to the upstream for what is not fetched.
		s.operate("PATCH /upstreams/docker.io", `{"repositories": ["`+patterns+`"]}`)
		s.put(http.StatusForbidden, "acme/tool", "--adopt")
	}
	s.put(http.StatusForbidden, "acme", "docker.io/library/acme")
	s.want(http.StatusForbidden, "ann", "POST /v2/acme/tool/blobs/uploads/", "", "--adopt")
	s.want(http.StatusConflict, "ann", "POST /image/copy?repository=acme/app&reference=v1&to=acme/tool", "", "--adopt")
	s.wantTheirs("anonymous", "acme/tool/manifests/v1")
	s.push("acme/layers", "v1", Bytes(1, 10))

	// What is here does not depend on the upstream. A new name does.
	defer s.hub.On("", registrytest.Status(http.StatusInternalServerError))()
	asked := s.hub.Count("")
	s.operate("PATCH /upstreams/docker.io", `{"ttl": "3h"}`) // The node forgets what it has only in memory.
	s.wantOurs("anonymous", "acme/app/manifests/v1")
	s.put(http.StatusCreated, "acme/app")
	s.want(http.StatusOK, "anonymous", "GET /v2/acme/layers/blobs/"+Digest(Bytes(1, 10)), "")
	if now := s.hub.Count(""); now != asked {
		s.t.Errorf("the upstream was asked %d times about names that it does not have", now-asked)
	}
	s.put(http.StatusBadGateway, "acme/new", "can't be asked", "--adopt")
}

func givesWay(s hubSite) {
	// The upstream gets a name that the team has.
	own := "?ns=" + strings.TrimPrefix(s.node.URL(), "http://")
	for _, ns := range []string{"docker.io", "quay.io"} {
		s.want(http.StatusNotFound, "anonymous", "GET /v2/acme/layers/manifests/v1?ns="+ns, "")
		s.want(http.StatusNotFound, "anonymous", "GET /v2/acme/layers/blobs/"+Digest(Bytes(1, 10))+"?ns="+ns, "")
	}
	s.hub.Image("acme/app", "v1", theirLayer)
	s.wantTheirs("anonymous", "acme/app/manifests/v1?ns=docker.io")
	s.wantOurs("ann", "acme/app/manifests/v1")
	s.wantOurs("ann", "acme/app/manifests/v1"+own)
	s.want(http.StatusOK, "ann", "PATCH /projects/acme", `{"visibility": "private"}`)
	s.want(http.StatusUnauthorized, "anonymous", "GET /v2/acme/app/manifests/v1", "")
	s.wantTheirs("anonymous", "acme/app/manifests/v1?ns=docker.io")
	s.addToken("docker", http.Header{"Authorization": {basicAuth("at-the-hub", "its password")}}, "repository:acme/tool:pull")
	s.wantTheirs("docker's token", "acme/tool/manifests/v1")

	s.wantWarning(s.operate("PATCH /projects/acme", `{"self_service": false}`), "upstream docker.io has images with names in acme")
	s.wantOurs("ann", "acme/app/manifests/v1")
	s.put(http.StatusCreated, "acme/tool")
}

func keepsOperatorsNames(s hubSite) {
	const owner = `, "members": [{"subject": "user:ann", "role": "owner"}]}`
	s.wantWarning(s.operate("POST /projects", `{"name": "payments"`+owner), "")
	for _, path := range []string{"manifests/v1", "tags/list", "blobs/" + Digest(theirLayer)} {
		s.want(http.StatusNotFound, "ann", "GET /v2/payments/app/"+path, "")
		s.want(http.StatusUnauthorized, "anonymous", "GET /v2/payments/app/"+path, "")
	}
	s.want(http.StatusOK, "ann", "GET /v2/payments/app/referrers/"+Digest(theirLayer), "")
	s.addToken("anonymous", http.Header{}, "repository:payments/app:pull")
	s.logins["mistyped"] = http.Header{"Authorization": {basicAuth("ann", "a wrong password")}}
	s.want(http.StatusUnauthorized, "mistyped", "GET /token?scope=repository:payments/app:pull", "")
	s.put(http.StatusCreated, "payments/app")
	s.wantOurs("ann", "payments/app/manifests/v1")
	s.want(http.StatusUnauthorized, "anonymous's token", "GET /v2/payments/app/manifests/v1", "")
	if asked := s.hub.Count("payments"); asked > 0 {
		s.t.Errorf("the upstream had %d requests for an operator's project", asked)
	}
	s.wantTheirs("anonymous", "docker.io/payments/app/manifests/v1")
	s.wantTheirs("ann", "payments/app/manifests/v1?ns=docker.io")
	s.wantTheirs("anonymous's token", "payments/app/manifests/v1?ns=docker.io")

	s.wantWarning(s.operate("POST /projects", `{"name": "library"`+owner), "upstream docker.io has images with names in library")
	s.want(http.StatusNotFound, "ann", "GET /v2/library/nginx/manifests/v1", "")
}

// guardsTheCache puts a project over the upstream's own prefix.
func guardsTheCache(s hubSite) {
	s.wantWarning(s.operate("POST /projects", `{"name": "docker.io", "quota_bytes": 1, "members": [{"subject": "user:ann", "role": "owner"}]}`), "which are private now")
	for _, name := range []string{"docker.io/bitnami/redis", "bitnami/redis"} {
		s.want(http.StatusUnauthorized, "anonymous", "GET /v2/"+name+"/manifests/v1", "")
		s.wantTheirs("ann", name+"/manifests/v1")
	}
	s.put(http.StatusForbidden, "docker.io/bitnami/redis", "takes no pushes")
	s.want(http.StatusOK, "ann", "PATCH /projects/docker.io", `{"visibility": "public"}`)
	s.wantTheirs("anonymous", "docker.io/redis/manifests/v1")
	s.want(http.StatusOK, "ann", "GET /repositories", "", "docker.io/bitnami/redis", "!docker.io/library/redis") // It is beyond the quota.
}
