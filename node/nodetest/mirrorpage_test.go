package nodetest

import (
	"fmt"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/browsertest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/settings"
)

func TestPagesOfMirrorsAndCopies(t *testing.T) {
	needtest.Slow(t, "takes a browser")
	t.Parallel()
	browser := browsertest.StartFor(t)
	c := Start(t, 1, func(cfg *settings.Config) { cfg.Auth.EverybodyOperates = true })
	m, source := c.Members[0], registrytest.New(t, registrytest.Options{})
	source.Image("app", "v1", []byte("layer"))
	awaitState := func(want string) {
		c.Eventually(FormTimeout, "the mirror is "+want, func() error {
			var mirror struct{ State string }
			err := remote.SendAPI(t.Context(), m.Config.Home(), "GET", "/mirrors/west", nil, &mirror)
			if err == nil && mirror.State != want {
				err = fmt.Errorf("it is %s", mirror.State)
			}
			return err
		})
	}
	relay := startRelay(t, func() []string { return []string{m.Config.Registry.Listen} })
	v := newVisitor(t, browser, fmt.Sprintf("http://127.0.0.1:%d", relay))
	v.want(200, v.open("import"), "Start import")
	v.fill("[name=url]", source.URL, "[name=prefix]", "old")
	v.want(200, v.press("[value=save]"), "Import started")

	v.want(200, v.open("mirrors"), "No mirrors")
	v.fill("[name=name]", "west", "[name=url]", source.URL, "[name=repositories]", "app")
	v.do(v.click("[name=delete]"))
	v.inspect("mirrors")
	v.want(200, v.press("[value=save]"), "Mirror saved")
	awaitState("active")

	v.want(200, v.open("image?repository=app&reference=v1"), "mirror:west")
	v.fill("[name=target]", "app", "[name=tag]", "own")
	v.want(200, v.press("[value=copy]"), "Image copied", "app:own")

	v.want(200, v.open("mirror?name=west"), "1 copied")
	v.want(200, v.press("[value=run]"), "Run started")
	awaitState("held")
	v.want(200, v.open("mirror?name=west"), "more than a tenth", "app:own")
	v.inspect("mirror")
	v.want(200, v.press("#hold button"), "Run started")
	awaitState("active")
}
