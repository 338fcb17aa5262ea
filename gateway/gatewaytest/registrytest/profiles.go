package registrytest

import (
	"maps"
	"net/http"
	"slices"
)

// Profiles returns the names for Options.Profile.
func Profiles() []string { return slices.Sorted(maps.Keys(profiles)) }

var (
	noCatalog = on("/v2/_catalog", refusal(http.StatusUnauthorized, "UNAUTHORIZED", "authentication required"))
	samePath  = func(_ *Registry, path string) string { return path }
)

// profiles have the habits that people have reported of each registry, in any of its versions. So a profile is harder to please than
// any one server. Sizes and lifetimes are shortened. The login comes last, so that it sees requests first.
var profiles = map[string][]habit{
	"Docker Hub": {
		// https://github.com/docker/hub-feedback/issues/2094
		noCatalog,
		// https://github.com/tetratelabs/car/pull/36
		storage("GET"),
		// https://gist.github.com/jeversol/369009aaad4cd2cd8e2610fa68d4c4be
		on("/manifests/", Limit(100)),
		// https://github.com/distribution/distribution/issues/4354
		unknownRepositories("GET .*/tags/list", Status(http.StatusUnauthorized)),
		// https://github.com/docker/hub-feedback/issues/2094
		tokenLogin{elsewhere: true, expiresIn: 300}.habit,
	},
	"ECR": {
		// https://github.com/open-policy-agent/opa/pull/6728
		storage("GET"),
		// https://github.com/plexsystems/sinker/issues/55
		unknownRepositories("", refusal(http.StatusNotFound, "NAME_UNKNOWN", "The repository does not exist in the registry")),
		// https://github.com/mayflower/docker-ls/issues/28; the 403: https://shareful.ai/s/mblode/shares/fix-docker-ecr-auth-expired-pull
		basicLogin(`Basic realm="https://registry.test/",service="ecr.amazonaws.com"`, http.StatusForbidden),
	},
	"ECR Public": {
		// https://github.com/distribution/distribution/issues/4383
		storage("GET"),
		// https://github.com/aws/containers-roadmap/issues/2671
		on("^HEAD .*/blobs/", Status(http.StatusUnauthorized)),
		// https://github.com/aws/containers-roadmap/issues/1931
		on("^GET .*/manifests/", Header("Docker-Content-Digest", "")),
		// https://github.com/aws/containers-roadmap/issues/2835
		tokenLogin{uses: 24}.habit,
	},
	"GHCR": {
		// https://github.com/oras-project/rust-oci-client/issues/35
		on("^PATCH ", limitChunks),
		// https://github.com/NVIDIA/aicr/issues/1957
		on("/referrers/", refusal(http.StatusNotFound, "MANIFEST_UNKNOWN", "manifest unknown")),
		// https://github.com/radius-project/radius/pull/12623
		on("^DELETE ", Status(http.StatusMethodNotAllowed)),
		tokenLogin{}.habit,
	},
	"Quay": {
		// https://github.com/deitch/docker_registry2/issues/56
		pagedTags(samePath),
		// https://github.com/quay/quay/pull/3071
		on("/referrers/", refusal(http.StatusBadRequest, "MANIFEST_INVALID", "manifest invalid")),
		// https://github.com/helm/helm/issues/31567
		unknownRepositories("", Status(http.StatusUnauthorized)),
		// endpoints/v2/v2auth.py in https://github.com/quay/quay
		tokenLogin{creates: true}.habit,
	},
	"Harbor": {
		// https://github.com/goharbor/harbor/issues/18305
		on("/referrers/", Status(http.StatusUnauthorized)),
		// https://github.com/goharbor/harbor/issues/17097
		on("^POST ", refuseMounts),
		// https://github.com/goharbor/harbor/issues/7898
		noCatalog,
		tokenLogin{}.habit,
	},
	"GitLab": {
		// https://github.com/oras-project/oras-go/issues/1396, for these two and the token service
		on("/referrers/", Status(http.StatusNotFound)),
		digestTagsAreDigests,
		// https://github.com/oras-project/oras/issues/923
		storage("GET|HEAD"),
		// https://gitlab.com/gitlab-org/gitlab/-/issues/23696
		noCatalog,
		// https://github.com/google/go-containerregistry/issues/220
		on("^POST ", refuseMounts),
		tokenLogin{elsewhere: true}.habit,
	},
	"Artifactory": {
		// https://github.com/google/go-containerregistry/pull/2026
		on("/referrers/", Status(http.StatusNotAcceptable)),
		// https://github.com/renovatebot/renovate/issues/15080
		pagedTags(withoutFirstElement),
		// https://github.com/concourse/docker-image-resource/issues/40
		on("^(GET|HEAD) .*/manifests/", Header("Content-Type", "application/json")),
		// https://github.com/containerd/containerd/issues/3110
		on("^(GET|HEAD) .*/manifests/", Header("Content-Length", "")),
		tokenLogin{}.habit,
	},
	"Nexus": {
		// https://github.com/crazy-max/diun/issues/1614
		on("^HEAD .*/manifests/", Status(http.StatusNotFound)),
		// https://github.com/sonatype/nexus-public/issues/1011
		pagedTags(func(r *Registry, path string) string { return r.URL + "/repository/docker" + path }),
		// https://github.com/sonatype/nexus-public/issues/921
		basicLogin(`BASIC realm="Sonatype Nexus Repository Manager"`, http.StatusUnauthorized),
	},
}
