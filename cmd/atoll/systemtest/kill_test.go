package systemtest

import (
	"net/http"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/requesttest"
)

// killAt is how many bytes have passed when a node is killed, in transfers of
// killLayer bytes: enough that the rest does not fit into buffers on the way.
const (
	killAt    = 6 << 20
	killLayer = 48 << 20
)

// neighbours are pairs of a node that a client talks to, and another one.
func neighbours() [][2]string {
	return [][2]string{{"n1", "n2"}, {"n2", "n3"}, {"n3", "n1"}}
}

// A node is killed in the middle of a push. If it is one that gets shards or that
// leads, no client notices; if it is the one that the client talks to, the client's
// own retry does. The nodes have the race detector.
func TestKillDuringPush(t *testing.T) {
	besideOthers(t)
	needtest.Programs(t, "skopeo")
	c := startDevWithRaceDetector(t)
	balanced := startPacedProxy(t, c.host(""))
	var acknowledged []pushed
	push := func(name, host string, argv []string, proxy *pacedProxy, victim func() string) {
		t.Run(name, func(t *testing.T) {
			killed := ""
			if _, err := proxy.during(t, killAt, func() { killed = victim(); c.kill(killed) }, argv...); err != nil {
				t.Fatalf("push while %s was killed: %v", killed, err)
			}
			image := pushed{name, craneDigest(t, host, name)}
			image.verify(t, host)
			acknowledged = append(acknowledged, image)
			c.restart(killed)
		})
	}
	crane := program(t, "crane")
	push("crane/app:receiver", c.host(""), []string{crane, "push", makeImage(t, killLayer), balanced.address + "/crane/app:receiver"},
		balanced, func() string { return c.busy("uploads") })
	push("crane/app:leader", c.host(""), []string{crane, "push", makeImage(t, killLayer), balanced.address + "/crane/app:leader"},
		balanced, c.leader)
	for _, pair := range neighbours() {
		direct := startPacedProxy(t, c.host(pair[0]))
		name := "skopeo/app:" + pair[0]
		folder := filepath.Join(t.TempDir(), "image")
		command(t, "skopeo", "copy", "docker-archive:"+makeImage(t, killLayer), "dir:"+folder)
		push(name, c.host(pair[0]), []string{"skopeo", "copy", "--dest-tls-verify=false", "dir:" + folder, "docker://" + direct.address + "/" + name},
			direct, func() string { return pair[1] })
	}
	if !t.Failed() {
		c.killAll(acknowledged)
	}
}

// A node is killed in the middle of two clients' pulls. If it only holds shards, no client notices.
func TestKillDuringPull(t *testing.T) {
	besideOthers(t)
	needtest.Programs(t, "skopeo")
	// The bytes must come through the proxy, which sees how far a pull is.
	c := startDev(t, t.TempDir(), "--set=registry.redirect=off")
	image := cranePush(t, c.host(""), "app:one", makeImage(t, killLayer))
	for _, pair := range neighbours() {
		through, victim := pair[0], pair[1]
		t.Run("through "+through+" without "+victim, func(t *testing.T) {
			craneProxy, skopeoProxy := startPacedProxy(t, c.host(through)), startPacedProxy(t, c.host(through))
			archive, folder := filepath.Join(t.TempDir(), "image.tar"), filepath.Join(t.TempDir(), "copy")
			_, craneErr := craneProxy.during(t, killAt, func() {
				_, skopeoErr := skopeoProxy.during(t, killAt, func() { c.kill(victim) },
					"skopeo", "copy", "--src-tls-verify=false", "docker://"+skopeoProxy.address+"/"+image.name, "dir:"+folder)
				if skopeoErr != nil {
					t.Error(skopeoErr)
				}
			}, program(t, "crane"), "pull", craneProxy.address+"/"+image.name, archive)
			if craneErr != nil {
				t.Error(craneErr)
			}
			if !t.Failed() {
				verifySkopeoDir(t, folder, image.digest)
			}
			c.restart(victim)
		})
	}
}

// killAll checks that what was acknowledged survives kill -9 of every node, one
// after the other and all at once.
func (c *devCluster) killAll(images []pushed) {
	c.t.Helper()
	for _, victim := range []string{"n1", "n2", "n3"} {
		c.kill(victim)
		for _, image := range images {
			image.verify(c.t, c.host(""))
		}
		c.restart(victim)
	}
	for _, victim := range []string{"n1", "n2", "n3"} {
		c.kill(victim)
	}
	c.restartAll()
	for i, image := range images {
		image.verify(c.t, c.host([]string{"n1", "n2", "n3"}[i%3]))
	}
}

// busy names the node that serves a transfer right now: of uploads or of pulls.
func (c *devCluster) busy(limit string) string {
	c.t.Helper()
	found := ""
	proctest.Eventually(c.t, proctest.ReadyTimeout, "a node is busy with "+limit, func() bool {
		found = c.findBusy(limit)
		return found != ""
	})
	return found
}

// findBusy is busy without the wait. It returns "" if no node is.
func (c *devCluster) findBusy(limit string) string {
	c.t.Helper()
	inUse := regexp.MustCompile(`(?m)^atoll_gateway_limit_in_use\{limit="` + limit + `"\} ([1-9])`)
	for _, n := range c.file().Nodes {
		metrics, err := requesttest.Read(http.Get(n.Operations + "/metrics"))
		if err == nil && inUse.MatchString(metrics.Text) {
			return n.ID
		}
	}
	return ""
}
