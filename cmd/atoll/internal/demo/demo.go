// Package demo fills a new cluster with what a small company might have: projects, people, images, a chart, models, SBOMs and
// signatures. All of it is made up here, and pushed as any client would. The images can be pulled, but their programs are random bytes.
package demo

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"embed"
	"fmt"
	"net/http"
	"time"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2/registry/remote/auth"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/client"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/signers"
	"github.com/atollregistry/atoll/proto"
)

//go:embed texts
var texts embed.FS

// text returns a file of the folder texts.
func text(name string) []byte {
	content, err := texts.ReadFile("texts/" + name)
	if err != nil {
		panic(err) // the names are ours
	}
	return content
}

// Cluster is the cluster to fill.
type Cluster struct {
	// Host is the registry's HOST:PORT, and Client trusts its certificate unless it serves plain HTTP.
	Host      string
	PlainHTTP bool
	Client    *http.Client
	// Operator asks a node's socket.
	Operator client.Client
	// Password is given to all users of the demo; empty for one that nobody knows.
	Password string
}

// filler knows what has been put into the cluster so far.
type filler struct {
	Cluster
	// key signs images. Only its public half is kept.
	key *ecdsa.PrivateKey
	// robotSecrets are by the robots' names.
	robotSecrets map[string]string
	// logins are by the accounts' names.
	logins map[string]*auth.Client
	// holders has a repository for each blob that was pushed, and tagged the manifest of each REPOSITORY:TAG.
	holders map[digest.Digest]string
	tagged  map[string]ocispec.Descriptor
	// pusher is who pushes now, and pushedAt when that seems to happen. pushes has both for all tags and manifests.
	pusher   string
	pushedAt time.Time
	pushes   []*proto.ImportedRecord
	now      time.Time
}

// The robots that push, and the one that pulls.
const (
	shopCI     = "shop+ci"
	paymentsCI = "payments+ci"
	platformCI = "platform+ci"
	deployer   = "production"
)

// Fill fills a cluster that has nothing in it. It returns the public key of the signatures, in PEM.
func Fill(ctx context.Context, cluster Cluster) (publicKey []byte, err error) {
	f := &filler{
		Cluster: cluster, robotSecrets: map[string]string{}, logins: map[string]*auth.Client{}, holders: map[digest.Digest]string{},
		tagged: map[string]ocispec.Descriptor{}, now: time.Now().UTC().Truncate(time.Second),
	}
	f.Password = cmp.Or(f.Password, rand.Text())
	if f.key, publicKey, err = newKey(); err != nil {
		return nil, fmt.Errorf("make a key: %w", err)
	}
	for _, step := range []struct {
		what string
		do   func(context.Context) error
	}{
		{"add the signer", func(ctx context.Context) error {
			signer := signers.NewSigner{Name: "release", Key: string(publicKey)}
			return signers.AddSigner.Request(api.WithBody(signer)).Send(ctx, f.operate, nil)
		}},
		{"load advisories", f.loadAdvisories},
		{"create projects and accounts", f.configure},
		{"push models and files", f.pushArtifacts},
		{"push charts", f.pushCharts},
		{"push images", f.pushImages},
		{"write READMEs", f.describe},
		{"pull", f.pull},
		{"delete a tag", f.deleteTag},
		{"make up the last days", f.importPast},
	} {
		if err := step.do(ctx); err != nil {
			return nil, fmt.Errorf("%s: %w", step.what, err)
		}
	}
	return publicKey, nil
}

// operate asks the API as an operator.
func (f *filler) operate(ctx context.Context, method, path string, body, into any) error {
	return f.Operator.Call(ctx, method, api.Prefix+path, body, into)
}

// ask asks the API as a user or robot, so that the activity names them.
func (f *filler) ask(ctx context.Context, who string, request api.Request) error {
	scheme := "https://"
	if f.PlainHTTP {
		scheme = "http://"
	}
	return client.Client{
		Name: f.Host, Base: scheme + f.Host + api.Prefix,
		Transport: func(r *http.Request) (*http.Response, error) {
			r.SetBasicAuth(who, f.secretOf(who))
			return f.Client.Do(r)
		},
		Explain: func(failure client.Failure) error {
			return fmt.Errorf("%s %s: %s: %s", request.Method, request.Target(), failure.Status, failure.Text)
		},
	}.Call(ctx, request.Method, request.Target(), request.Body, nil)
}

func (f *filler) secretOf(who string) string {
	if secret, isRobot := f.robotSecrets[who]; isRobot {
		return secret
	}
	return f.Password
}

// apply has the cluster match a file of 'atoll cluster apply', whose references the values are for.
func (f *filler) apply(ctx context.Context, name string, values map[string]string) error {
	file := configfile.ConfigSource{Name: name, Text: string(text(name)), Values: values}
	in := api.WithBody(configfile.ApplyRequest{Files: []configfile.ConfigSource{file}})
	return configfile.ApplyConfiguration.Request(in).Send(ctx, f.operate, nil)
}

func (f *filler) configure(ctx context.Context) error {
	values := map[string]string{"env:PASSWORD": f.Password}
	for variable, robot := range map[string]string{"SHOP_CI": shopCI, "PAYMENTS_CI": paymentsCI, "PLATFORM_CI": platformCI, "PRODUCTION": deployer} {
		f.robotSecrets[robot] = "demo-" + rand.Text() + rand.Text()
		values["env:"+variable] = f.robotSecrets[robot]
	}
	return f.apply(ctx, "cluster.yaml", values)
}

// describe writes READMEs by hand. Descriptions come from the images' annotations.
func (f *filler) describe(ctx context.Context) error {
	for _, readme := range []struct{ who, repository, file string }{{"ann", "platform/alpine", "alpine.md"}, {"ben", "shop/web", "web.md"}} {
		change := contents.DescriptionChange{Readme: new(string(text(readme.file)))}
		in := contents.DescribeRepositoryInput{Repository: readme.repository, Body: change}
		if err := f.ask(ctx, readme.who, contents.DescribeRepository.Request(in)); err != nil {
			return err
		}
	}
	return nil
}

// pulls are how often the robot of production pulls each tag.
var pulls = map[string]int{
	"shop/web:2.4.1": 31, "shop/web:2.4.0": 9, "shop/api:1.9.3": 24, "shop/worker:0.9.12": 12, "shop/charts/shop:1.4.0": 7, "payments/ledger:3.2.0": 14,
	"payments/gateway:1.0.7": 8, "platform/alpine:3.99": 18, "platform/postgres:17.2": 6, "ml/support-assistant:q4": 3, "tools/shopctl:1.8.0": 11,
	"shop/web:2.3.5": 3, "shop/web:main-9fceb02": 1, "shop/api:1.9.2": 4, "platform/debian:99": 5, "ml/product-embeddings:2026.11": 2, "shop/sboms/till:5.1.0": 2,
}

func (f *filler) pull(ctx context.Context) error {
	for name, times := range pulls {
		from := f.repository(deployer, name)
		for range times {
			_, manifest, err := from.FetchReference(ctx, from.Reference.Reference)
			if err == nil {
				err = manifest.Close()
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// deleteTag leaves something to restore.
func (f *filler) deleteTag(ctx context.Context) error {
	return f.ask(ctx, "ben", contents.DeleteTag.Request(contents.DeleteTagInput{Repository: "shop/web", Tag: "new-checkout"}))
}
