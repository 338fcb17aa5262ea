package systemtest

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// level3Content has records that release 0.3.0 can store, and 0.2.0 can't: a private project with a robot, a ban, and a group of edges.
type level3Content struct {
	// robot is the secret of the project's robot.
	robot, edgeToken string
	image, banned    libraryImage
}

// fillLevel3 stores it, by the first node's program.
func (c *releasedCluster) fillLevel3() *level3Content {
	c.t.Helper()
	c.operate("project", "add", "payments", "--owner=user:alice", "--visibility=private")
	content := &level3Content{
		robot:     c.operate("robot", "add", "payments+ci", "--push=payments/**"),
		edgeToken: c.operate("edge", "token", "--group=gpu"),
		image:     imageOf("", inlineBytes),
		banned:    imageOf("", inlineBytes),
	}
	client := c.client("payments+ci", content.robot)
	must(c.t, client.pushImage("payments/app", "good", content.image))
	must(c.t, client.pushImage("payments/app", "bad", content.banned))
	c.operate("gate", "ban", "payments/app:bad", "--reason=it has a key")
	return content
}

func (content *level3Content) check(c *releasedCluster) {
	c.t.Helper()
	if shown := c.operate("project", "show", "payments"); !strings.Contains(shown, "user:alice") || !strings.Contains(shown, "private") {
		c.t.Errorf("the project is now:\n%s", shown)
	}
	client := c.client("payments+ci", content.robot)
	must(c.t, client.pullImage("payments/app", "good", content.image))
	if err := client.pullImage("payments/app", "bad", content.banned); err == nil || !strings.Contains(err.Error(), "it has a key") {
		c.t.Errorf("a pull of a banned image: %v", err)
	}
}

// startEdge runs an edge that joins through the balancer, and returns its HOST:PORT.
func (c *releasedCluster) startEdge(program, token, name string) string {
	c.t.Helper()
	address := fmt.Sprint("127.0.0.1:", proctest.FreePort(c.t))
	startUntilTheEnd(c.t, nil, program, "edge", "serve", "--join=http://"+c.registry, "--token-file="+filetest.Temp(c.t, token),
		"--name="+name, "--data="+c.t.TempDir(), "--listen="+address, "--peer-listen=127.0.0.1:0")
	c.waitEdgeReady(address)
	return address
}

func (c *releasedCluster) waitEdgeReady(address string) {
	c.t.Helper()
	proctest.Eventually(c.t, proctest.ReadyTimeout, "the edge is ready", func() bool {
		return proctest.HTTPStatus(c.t, "http://"+address+"/readyz") == http.StatusOK
	})
}

// checkEdges has the edges warm a new image, and pulls it through each.
func (c *releasedCluster) checkEdges(content *releasedContent, addresses ...string) {
	c.t.Helper()
	image := imageOf("", inlineBytes, stripedBytes)
	client := c.client("ci", content.secret)
	must(c.t, client.pushImage(releasedRepository, "edges", image))
	c.operate("edge", "warm", releasedRepository+":edges", "--group=gpu", "--wait")
	for _, address := range addresses {
		c.waitEdgeReady(address)
		client.host = address // The token is the cluster's.
		must(c.t, client.pull(releasedRepository+"/manifests/edges", digestOf(image.manifest)))
		for _, layer := range image.layers {
			must(c.t, client.pull(releasedRepository+"/blobs/"+digestOf(layer), digestOf(layer)))
		}
	}
}
