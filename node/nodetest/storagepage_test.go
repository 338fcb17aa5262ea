package nodetest

import (
	"errors"

	"github.com/chromedp/chromedp"
)

// testStorage has an operator look at usage, apply retention, and undo that.
func testStorage(v *visitor, c *Cluster) {
	for _, tag := range []string{"old", "new"} {
		if _, err := c.PushImage("ci/app", tag, [][]byte{[]byte(tag)}, c.Members...); err != nil {
			v.t.Fatal(err)
		}
	}
	store := c.Members[0].running().Metadata()
	before, err := store.Policy(v.t.Context())
	if err != nil {
		v.t.Fatal(err)
	}
	c.setPolicy(string(before.GetText()) + "\nretention: [{repositories: [ci/app], keep: {newest: 1}}]\nquotas: [{repositories: [\"ci/**\"], tags: 2}]")
	v.logIn("root")
	v.want(200, v.open("usage?name=ci/**"), "ci/app", "100 % of 2 tags", "full", "Storage", "What takes the space")
	v.inspect("usage")
	v.want(200, v.open("retention"), "tag old", "no rule keeps it")
	v.do(chromedp.Click(chromedp.CSS(".tools [popovertarget=apply]")))
	v.want(200, v.press("#apply .danger"), "Retention started")
	c.Eventually(FormTimeout, "the rule has taken the image", func() error {
		if images, _, err := store.DeletedImages(v.t.Context(), "ci/app", "", 1); err != nil || len(images) > 0 {
			return err
		}
		return errors.New("it is still there")
	})
	v.want(200, v.open("restore?repository=ci/app&deleted"), "Deleted images", "Restore")
	v.want(200, v.open("log?repository=ci/app&account=root"), "had retention delete from")
	v.want(200, v.open("restore?repository=ci/app&tag=old"), "Activity", "Undo")
	v.inspect("activity")
	v.do(chromedp.Click(chromedp.CSS(".feed > li > button")))
	v.want(200, v.press("#undo-0 [name=do]"), "Restored.", "root restored ci/app")
	v.open("settings")
	v.fill("[id='setting-collect.grace']", "soon")
	v.want(400, v.press("[value='collect.grace']"), "is not a time")
	v.inspect("settings")
	v.fill("[id='setting-collect.grace']", "2d")
	v.want(200, v.press("[value='collect.grace']"), "Setting saved")
}
