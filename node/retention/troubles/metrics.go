package troubles

import (
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/proto"
)

// Export sets the metrics of projects. Metrics need no login, so they name no project. That also keeps their number the same,
// however many projects there are.
func (f *Finder) Export(out scrape.Output) {
	rules := f.store.LocalPolicy()
	counts := map[proto.Visibility]int{}
	webhooks := 0
	for _, p := range rules.Projects().Sorted() {
		counts[rules.Visibility(p)]++
		webhooks += len(f.store.LocalWebhooksOf(p.Name))
	}
	for _, v := range []proto.Visibility{proto.Visibility_VISIBILITY_PRIVATE, proto.Visibility_VISIBILITY_INTERNAL, proto.Visibility_VISIBILITY_PUBLIC} {
		out.Gauge("atoll_projects", "Projects, by the visibility that is in force.", "visibility").
			Set(float64(counts[v]), policy.VisibilityName(v))
	}
	for kind, projects := range f.survey() {
		out.Gauge("atoll_projects_in_trouble", "Projects with a quota that is nearly used up, or a webhook whose events don't arrive.", "kind").
			Set(float64(len(projects)), kind)
	}
	out.Gauge("atoll_project_webhooks", "Webhooks that belong to projects.").Set(float64(webhooks))
}
