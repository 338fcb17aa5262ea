package events

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

func digestOf(content string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(content))) }

// openWithHistory is open for a registry that keeps what is deleted.
func openWithHistory(t testing.TB) *registry {
	r := open(t)
	r.must(r.store.ChangeSettings(t.Context(), func(s *proto.Settings) { s.HistoryMs = new(metadata.DefaultHistoryAge.Milliseconds()) }))
	return r
}

func (r *registry) as(name string) context.Context {
	return metadata.WithAccount(r.Context(), "user:"+name)
}

// put is push for any manifest, with or without tags.
func (r *registry) put(who, repository, content string, m *proto.Manifest, tags ...string) {
	r.Helper()
	m.Digest, m.MediaType, m.Size, m.Content = digestOf(content), "image", uint64(len(content)), []byte(content)
	r.must(r.store.PutManifest(r.as(who), &proto.PutManifest{Repository: repository, Manifest: m, Tags: tags}))
}

// activity returns a page as lines, with ! for what can be restored, and ? for an image without a tag.
func (r *registry) activity(who login.Identity, parameters ...string) (lines string, next string) {
	r.Helper()
	w := r.ask(who, "/activity", parameters...)
	var list api.List[Activity]
	if err := json.Unmarshal(w.Body.Bytes(), &list); err != nil || w.Code != http.StatusOK {
		r.Fatal(w.Code, w.Body, err)
	}
	mark := map[bool]string{true: "!"}
	for _, a := range list.Items {
		lines += strings.TrimPrefix(a.Account, "user:") + " " + a.Kind + " " + a.Repository + mark[a.Restorable]
		for _, t := range a.Targets {
			lines += " " + t.Tag + map[bool]string{true: "?"}[t.Tag == ""] + t.Artifact + mark[t.Restorable]
		}
		lines += "; "
	}
	return strings.TrimSuffix(lines, "; "), list.Next
}

func (r *registry) wantActivity(want string, who login.Identity, parameters ...string) {
	r.Helper()
	if got, _ := r.activity(who, parameters...); got != want {
		r.Errorf("with %q:\n got %s\nwant %s", parameters, got, want)
	}
}

func TestOnePushIsOneActivity(t *testing.T) {
	r := openWithHistory(t)
	r.put("ann", "team/app", "amd64", &proto.Manifest{})
	r.put("ben", "public/web", "web", &proto.Manifest{}, "1")
	r.put("ann", "team/app", "arm64", &proto.Manifest{})
	for _, tag := range []string{"1.0", "latest"} {
		r.put("ann", "team/app", "index", &proto.Manifest{Manifests: []*proto.Descriptor{{Digest: digestOf("amd64")}, {Digest: digestOf("arm64")}}}, tag)
		r.put("ben", "public/web", "web", &proto.Manifest{}, "web-"+tag)
	}
	r.put("ann", "team/app", "sbom", &proto.Manifest{Subject: digestOf("index"), ArtifactType: "application/spdx+json"})
	r.put("ann", "team/app", "next", &proto.Manifest{}, "2.0", "latest")
	r.put("ann", "team/app", "by digest", &proto.Manifest{})

	const app = "ann pushed team/app ?; ann pushed team/app latest! 2.0; ann attached team/app ?sbom; "
	r.wantActivity(app+"ben pushed public/web web-latest web-1.0 1; ann pushed team/app latest 1.0;  configured ;  configured ", root)
	r.wantActivity(app+"ann pushed team/app latest 1.0", root, "project", "team", "account", "ann")
	r.wantActivity("", root, "repository", "team/app", "account", "ben")
	r.wantActivity("", root, "repository", "team/app", "project", "public")
	r.wantActivity("ann attached team/app ?sbom", root, "kind", "attached", "kind", "deleted")
	r.wantActivity("ann pushed team/app latest; ann pushed team/app latest", user("bob"), "repository", "team/app", "tag", "latest")
	r.wantActivity("ben pushed public/web web-latest web-1.0 1", nobody)

	var pages []string
	for lines, next := "", "first"; next != ""; pages = append(pages, lines) {
		lines, next = r.activity(root, "repository", "team/app", "limit", "1", "after", strings.TrimPrefix(next, "first"))
	}
	if got := strings.Join(pages, "; "); got != app+"ann pushed team/app latest 1.0" {
		t.Errorf("page by page: %s", got)
	}
}

func TestActivitySaysWhatCanBeRestored(t *testing.T) {
	r := openWithHistory(t)
	r.put("ann", "team/app", "a", &proto.Manifest{}, "1", "one")
	r.put("ann", "team/app", "b", &proto.Manifest{}, "2")
	r.must(r.store.DeleteManifest(r.as("ben"), "team/app", digestOf("a"), nil))
	r.wantActivity("ben deleted team/app one! 1!", root, "kind", "deleted")
	_, err := r.store.RestoreTag(r.as("ann"), metadata.TagRestore{Repository: "team/app", Tag: "1", Digest: digestOf("a")})
	r.must(err)
	r.wantActivity("ann restored team/app 1; ben deleted team/app one! 1", root, "kind", "deleted", "kind", "restored")
	r.must(r.store.DeleteRepository(r.as("ben"), "team/app"))
	r.wantActivity("ben deleted team/app!", root, "limit", "1")
	r.wantActivity("ben deleted team/app", user("bob"), "limit", "1")
	r.wantActivity("ben deleted team/app 2!", root, "limit", "1", "repository", "team/app", "tag", "2")
	r.must(r.store.DeleteForever(r.as("ben"), "team/app", "", nil))
	r.wantActivity("ben deleted team/app; ben deleted team/app one 1", root, "kind", "deleted")
}

// Whatever the filters, a page looks at a bounded number of changes, and says where to go on.
func TestActivityIsBounded(t *testing.T) {
	r := open(t)
	r.put("ben", "team/app", "first", &proto.Manifest{}, "first")
	tags := make([]string, 50)
	for i := range maxLooks/len(tags) + 1 {
		for j := range tags {
			tags[j] = fmt.Sprint("t", j)
		}
		r.put("ann", "team/app", fmt.Sprint(i), &proto.Manifest{}, tags...)
	}
	lines, next := r.activity(root, "repository", "team/app", "account", "ben")
	if lines != "" || next == "" {
		t.Fatalf("the first page has %q, and goes on at %q", lines, next)
	}
	r.wantActivity("ben pushed team/app first", root, "repository", "team/app", "account", "ben", "after", next)
	r.wantActivity("ben pushed team/app first", root, "account", "ben")
	r.wantActivity("ann pushed team/app t49 t48 t47 t46 t45 t44 t43 t42 t41 t40", user("bob"), "limit", "1")
}
