package standby

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/atollregistry/atoll/jepsen/registry"
)

// A run proves nothing unless each of these has happened often enough.
const (
	valuesPulled   = "values of moving tags were pulled"
	blobsPulled    = "blobs were pulled"
	privateRefused = "reads of a private image that the standby had were refused"
	projectsOpened = "projects were opened after a deletion"
	deletedMissing = "reads in an opened project found nothing"
	answersEqual   = "answers were the same at both sites"
	imagesKept     = "acknowledged images were served after a promotion"
	switched       = "planned switches happened during a fault"
	forced         = "forced promotions happened during a fault"
	minProofs      = 5
)

var proofs = []struct {
	what  string
	least int
}{
	{valuesPulled, minProofs}, {blobsPulled, minProofs}, {privateRefused, minProofs}, {projectsOpened, minProofs}, {deletedMissing, minProofs},
	{answersEqual, minProofs}, {imagesKept, minProofs}, {switched, switchesInRound}, {forced, 1},
}

// anonymous is the login with an empty name and password.
const anonymous = "Basic Og=="

func (c *clients) count(what string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts[what]++
}

func (c *clients) find(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if anomaly := fmt.Sprintf(format, args...); !slices.Contains(c.anomalies, anomaly) {
		c.anomalies = append(c.anomalies, anomaly)
	}
}

// pullTag pulls a moving tag. Its images are never deleted.
func (c *clients) pullTag(ctx context.Context, standby node, tag string) {
	c.mu.Lock()
	newest := c.newest[tag]
	c.mu.Unlock()
	reply := standby.get(ctx, c.outsider, "/v2/"+openProject+"/app/manifests/"+tag)
	if reply.Status == http.StatusNotFound && newest > 0 {
		c.find("stale: tag %s is gone after image %d", tag, newest)
	}
	if reply.Status != http.StatusOK {
		return
	}
	digest := registry.Digest(reply.Body)
	i := c.noteValue(tag, digest)
	if i == nil {
		c.find("invented: tag %s is %s, which was never pushed to it", tag, digest)
		return
	}
	if i.number < newest && i.acknowledged.Load() { // A push without an answer may take effect late.
		c.find("stale: tag %s went back from image %d to %d", tag, newest, i.number)
	}
	for _, blob := range i.blobs {
		switch reply := standby.get(ctx, c.outsider, i.path("blobs/"+blob)); {
		case reply.Status == http.StatusNotFound:
			c.find("dangling: tag %s is %s, without its blob %s", tag, digest, blob)
		case reply.Status == http.StatusOK && registry.Digest(reply.Body) != blob:
			c.find("wrong bytes: blob %s", blob)
		case reply.Status == http.StatusOK:
			c.count(blobsPulled)
		}
	}
}

// noteValue returns the image that the standby has served, or nil if it is none of that tag.
func (c *clients) noteValue(tag, digest string) *image {
	c.mu.Lock()
	defer c.mu.Unlock()
	number := slices.IndexFunc(c.images, func(i *image) bool { return i.tag == tag && i.digest == digest })
	if number < 0 {
		return nil
	}
	c.newest[tag] = max(c.newest[tag], number)
	if !c.images[number].served.Swap(true) {
		c.counts[valuesPulled]++
	}
	return c.images[number]
}

// pry asks for a private image as an outsider. It prefers those that have just changed.
func (c *clients) pry(ctx context.Context, standby node) {
	c.mu.Lock()
	private := c.private
	c.mu.Unlock()
	if len(private) == 0 {
		return
	}
	i := pick(private[max(0, len(private)-pick([]int{4, 32, len(private)})):])
	login := pick([]string{c.outsider, anonymous})
	for _, path := range []string{i.path("manifests/" + i.digest), i.path("manifests/" + i.tag)} {
		switch status := standby.get(ctx, login, path).Status; {
		case status == http.StatusOK:
			c.find("forbidden: an outsider got %s (deleted: %t)", path, i.opened.Load())
		case status == http.StatusNotFound && i.opened.Load():
			c.count(deletedMissing)
		case (status == http.StatusUnauthorized || status == http.StatusForbidden) && i.served.Load():
			c.count(privateRefused)
		}
	}
	// The blobs of a deleted image stay in its repository for a time, at the primary too.
	if path := i.path("blobs/" + pick(i.blobs)); standby.get(ctx, login, path).Status == http.StatusOK && !i.opened.Load() {
		c.find("forbidden: an outsider got %s", path)
	}
	if !i.served.Load() && standby.get(ctx, c.admin, i.path("manifests/"+i.tag)).Status == http.StatusOK {
		i.served.Store(true)
	}
}

// checkRefusesPushes pushes to a site that knows of its successor.
func (c *clients) checkRefusesPushes(ctx context.Context, old node) {
	i := c.newImage(openProject, "refused")
	c.push(ctx, old, i)
	if i.acknowledged.Load() {
		c.find("two writers: the old primary took %s", i.digest)
	}
}

// checkKept asks a promoted site for every image, while the clients are stopped. An error means that it must be asked again.
func (c *clients) checkKept(ctx context.Context, primary node) (err error) {
	served := func(login, path string) (digest string) {
		reply := primary.get(ctx, login, path)
		if reply.Status == 0 || reply.Status >= http.StatusTooManyRequests {
			err = fmt.Errorf("%s answers %d: %s", path, reply.Status, reply.Body)
		}
		if reply.Status != http.StatusOK {
			return ""
		}
		return registry.Digest(reply.Body)
	}
	want := func(path string, digests ...string) {
		if got := served(c.admin, path); err == nil && !slices.Contains(digests, got) {
			c.find("lost: %s is %q at the primary, but %s was acknowledged", path, got, digests[0])
		}
	}
	last := map[string]string{}
	unanswered := map[string][]string{} // These may have taken effect at any time.
	for _, i := range c.images {
		tag := i.path("manifests/" + i.tag)
		manifest := i.path("manifests/" + i.digest)
		if i.project != openProject && served(c.outsider, manifest) != "" {
			c.find("forbidden: an outsider got %s at the primary (deleted: %t)", manifest, i.opened.Load())
		}
		if !i.acknowledged.Load() {
			unanswered[tag] = append(unanswered[tag], i.digest)
		} else if !i.doomed.Load() {
			last[tag] = i.digest
			want(manifest, i.digest)
			for _, blob := range i.blobs {
				want(i.path("blobs/"+blob), blob)
			}
			c.count(imagesKept)
		}
		if err != nil {
			return err
		}
	}
	for tag, digest := range last {
		want(tag, append([]string{digest}, unanswered[tag]...)...)
		if err != nil {
			return err
		}
	}
	return nil
}

// compare asks both sites for every image, after all clients have ended.
func (c *clients) compare(ctx context.Context, primary, standby func() node) {
	ask := func(login, path string) (exists bool) {
		want := primary().get(ctx, login, path)
		got := standby().get(ctx, login, path)
		switch {
		case min(want.Status, got.Status) == 0 || max(want.Status, got.Status) >= http.StatusTooManyRequests:
			c.find("not recovered: %s answers %d at the primary, and %d at the standby", path, want.Status, got.Status)
		case got.Status != want.Status || got.Status == http.StatusOK && !bytes.Equal(got.Body, want.Body):
			c.find("sites differ: %s answers %d at the primary, and %d at the standby", path, want.Status, got.Status)
		default:
			c.count(answersEqual)
		}
		return want.Status == http.StatusOK
	}
	for _, i := range c.images {
		ask(c.admin, i.path("manifests/"+i.tag))
		ask(c.outsider, i.path("manifests/"+i.digest))
		if ask(c.admin, i.path("manifests/"+i.digest)) {
			for _, blob := range i.blobs {
				ask(c.admin, i.path("blobs/"+blob))
			}
		} else if i.project == openProject && i.served.Load() {
			c.find("invented: tag %s was %s, which the primary does not have", i.tag, i.digest)
		}
	}
}

// verdict returns all anomalies.
func (c *clients) verdict() []string {
	for _, proof := range proofs {
		if c.counts[proof.what] < proof.least {
			c.find("too little was done: %d %s", c.counts[proof.what], proof.what)
		}
	}
	return c.anomalies
}
