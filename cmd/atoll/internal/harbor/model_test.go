package harbor

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/metadata/retention"
	"github.com/atollregistry/atoll/proto"
)

// The model says what Harbor's retention keeps. It shares no code with the translation.

type modelArtifact struct {
	digest         string
	tags           []string
	pushed, pulled time.Time
	// subject is set for an accessory, and child for an index.
	subject, child string
}

func modelMatch(pattern, name string) bool {
	if end := strings.Index(pattern, "}"); end >= 0 {
		begin := strings.LastIndex(pattern[:end], "{")
		return slices.ContainsFunc(strings.Split(pattern[begin+1:end], ","), func(option string) bool {
			return modelMatch(pattern[:begin]+option+pattern[end+1:], name)
		})
	}
	first, rest, more := strings.Cut(pattern, "/")
	element, others, deeper := strings.Cut(name, "/")
	if first == "**" {
		return !more || modelMatch(rest, name) || deeper && modelMatch(pattern, others)
	}
	matches, _ := path.Match(first, element)
	return matches && more == deeper && (!more || modelMatch(rest, others))
}

func modelSelects(s selector, a modelArtifact) bool {
	excludes := s.Decoration == "excludes"
	if len(a.tags) == 0 {
		return s.Extras == "" || strings.Contains(s.Extras, "true") != excludes
	}
	return slices.ContainsFunc(a.tags, func(tag string) bool { return modelMatch(s.Pattern, tag) != excludes })
}

// modelKeeps returns the artifacts that survive a run.
func modelKeeps(rules []rule, repository string, all []modelArtifact, now time.Time) (kept []modelArtifact) {
	ruled := false
	for _, r := range rules {
		if s := r.Scope["repository"][0]; r.Disabled || modelMatch(s.Pattern, repository) == (s.Decoration == "repoExcludes") {
			continue
		}
		ruled = true
		if r.Params == nil && r.Template != "always" { // The run fails.
			return all
		}
		selected := slices.DeleteFunc(slices.Clone(all), func(a modelArtifact) bool { return !modelSelects(r.Tags[0], a) })
		n := 10 // in place of what is no number
		if number, ok := r.Params[r.Template].(float64); ok {
			n = int(number)
		} else if strings.HasPrefix(r.Template, "nDays") {
			n = 30
		}
		when := func(a modelArtifact) time.Time {
			if strings.Contains(r.Template, "Pull") {
				return a.pulled
			}
			return a.pushed
		}
		slices.SortFunc(selected, func(a, b modelArtifact) int { return when(b).Compare(when(a)) })
		switch r.Template {
		case "latestPushedK", "latestPulledN":
			selected = selected[:min(n, len(selected))]
		case "nDaysSinceLastPush", "nDaysSinceLastPull":
			selected = slices.DeleteFunc(selected, func(a modelArtifact) bool { return when(a).Before(now.AddDate(0, 0, -n)) })
		}
		kept = append(kept, selected...)
	}
	if !ruled {
		return all
	}
	return kept
}

var (
	// The last two come to be after the translation.
	modelRepositories = []string{"api", "app", "app/web", "tools/lint", "tools/go/vet", "app2", "tools/new"}
	modelScopes       = []string{"**", "**", "*", "app", "app/**", "app*", "{api,tools/**}", "**/lint", "ap?", "ap[ip]*", "{api, app}", "{ap{i,p},x}"}
	modelTags         = []string{"latest", "v1", "v1.1", "v2", "v10", "1.0", "2.0-rc", "pr-1", "pr-2", "pr-3", "dev", "main-amd64", "main-arm64", "a", "b", "c"}
	modelTagPatterns  = []string{"**", "**", "**", "*", "v*", "v?", "pr-**", "{v*,latest}", "[0-9]*", "[^v]*", "*-{amd64,arm64}", "{dev, v*}", "{a,{b,c}}", `v\1*`}
	modelTemplates    = []string{"latestPushedK", "latestPushedK", "latestPulledN", "nDaysSinceLastPush", "nDaysSinceLastPull", "always"}
)

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }

func randomRule(random *rand.Rand) rule {
	template := pick(random, modelTemplates...)
	return rule{
		Disabled: random.IntN(10) == 0, Action: "retain", Template: template, Params: map[string]any{template: pick(random, 0.0, 1, 2, 3, 7, 30)},
		Tags: []selector{{
			"doublestar", pick(random, "matches", "matches", "excludes"), pick(random, modelTagPatterns...), pick(random, "", `{"untagged":true}`, `{"untagged":false}`),
		}},
		Scope: map[string][]selector{"repository": {{"doublestar", pick(random, "repoMatches", "repoMatches", "repoExcludes"), pick(random, modelScopes...), ""}}},
	}
}

// randomArtifacts returns artifacts, and what the cluster knows of them. All were imported two days ago, or pushed here since.
func randomArtifacts(random *rand.Rand, now time.Time) (all []modelArtifact, tags []retention.Tag, images []retention.Image) {
	imported, free := now.AddDate(0, 0, -2), random.Perm(len(modelTags))
	ago := func() time.Time { return now.Add(-time.Duration(random.Int64N(int64(45 * 24 * time.Hour)))) }
	for i := range random.IntN(10) {
		a := modelArtifact{digest: fmt.Sprintf("sha256:%064x", i), pushed: ago(), pulled: pick(random, time.Time{}, ago())}
		image := retention.Image{Digest: a.digest, Pushed: a.pushed, Pulled: a.pulled, PulledByDigest: a.pulled}
		copied := a.pushed.Before(imported)
		for range min(random.IntN(4), len(free)) {
			tag := retention.Tag{Name: modelTags[free[0]], Digest: a.digest, Pushed: a.pushed}
			if len(a.tags) > 0 { // The others are older.
				tag.Pushed = a.pushed.Add(-time.Duration(random.IntN(1000)) * time.Hour)
			}
			if tag.Pushed.Before(imported) {
				tag.Copied, tag.FirstPushed, tag.Pushed, copied = true, tag.Pushed, imported, true
			}
			a.tags, tags, free = append(a.tags, tag.Name), append(tags, tag), free[1:]
		}
		if copied {
			image.SourcePushed, image.Pushed = slices.MinFunc([]time.Time{a.pushed, imported}, time.Time.Compare), imported
		}
		if len(a.tags) == 0 {
			image.Untagged = image.Pushed
		}
		all, images = append(all, a), append(images, image)
	}
	return all, tags, images
}

// compile takes rules through their text, as 'atoll cluster apply' does.
func compile(t *testing.T, rules *proto.Policy) *policy.Compiled {
	t.Helper()
	parsed, err := policy.ParseProjectRules("p", policy.FormatProjectRules(rules))
	if err != nil {
		t.Fatalf("%v\n%s", err, policy.FormatProjectRules(rules))
	}
	return policy.Compile(&proto.Policy{}).WithProjects(policy.Projects{}.With(policy.CompileProject(&proto.Project{Name: "p", Rules: parsed})))
}

// TestRetentionKeepsWhatHarborKeeps also checks that rules without a note delete what Harbor deletes, so keeping everything fails it.
func TestRetentionKeepsWhatHarborKeeps(t *testing.T) {
	now, exactlyGone := time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC), 0
	for seed := range uint64(1500) {
		random, noted := rand.New(rand.NewPCG(seed, 0)), false
		theirs := retentionPolicy{Algorithm: "or"}
		theirs.Trigger.Settings.Cron = "0 0 0 * * *"
		for range 1 + random.IntN(3) {
			theirs.Rules = append(theirs.Rules, randomRule(random))
		}
		set := &ruleSet{project: "p", repositories: modelRepositories[:5], note: func(string, ...any) { noted = true }}
		ours := &proto.Policy{Retention: set.retention(theirs)}
		compiled := compile(t, ours)
		for _, repository := range modelRepositories {
			all, tags, images := randomArtifacts(random, now)
			kept, gone := modelKeeps(theirs.Rules, repository, all, now), map[string]bool{}
			for _, d := range retention.Decide(compiled.Retention("p/"+repository), tags, images, now) {
				gone[d.Reference()] = true
			}
			for _, a := range all {
				stays := slices.ContainsFunc(kept, func(other modelArtifact) bool { return other.digest == a.digest })
				hasGrace := len(a.tags) == 0 && now.Sub(latest(a.pushed, a.pulled)) < 24*time.Hour
				for _, name := range append(a.tags, a.digest) {
					outlivesTags := name == a.digest && len(a.tags) > 0 && now.Sub(a.pulled) < compiled.Retention("p/"+repository).AfterLastPull
					if stays && gone[name] || !stays && !gone[name] && !noted && !hasGrace && !outlivesTags {
						t.Fatalf("seed %d: %s of %s stays in Harbor: %t, here: %t\n%v\n%s%+v", seed, name, repository, stays, !gone[name], theirs.Rules, policy.FormatProjectRules(ours), all)
					}
					if gone[name] && !noted {
						exactlyGone++
					}
				}
			}
		}
	}
	if exactlyGone < 1000 {
		t.Errorf("exact rules deleted only %d tags and images: the test looks at too little", exactlyGone)
	}
}

func modelImmutable(rules []rule, repository string, a modelArtifact) bool {
	return slices.ContainsFunc(rules, func(r rule) bool {
		where, tags := r.Scope["repository"][0], r.Tags[0]
		tags.Extras = `{"untagged":false}`
		return !r.Disabled && modelMatch(where.Pattern, repository) != (where.Decoration == "repoExcludes") && modelSelects(tags, a)
	})
}

// modelSurvivors is modelKeeps with immutability, indexes and accessories. It returns digests.
func modelSurvivors(rules, immutability []rule, repository string, all []modelArtifact, now time.Time) map[string]bool {
	stays, exists, isChild := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, a := range all {
		exists[a.digest], isChild[a.child] = true, true
	}
	listed := slices.DeleteFunc(slices.Clone(all), func(a modelArtifact) bool { return a.subject != "" || isChild[a.digest] && len(a.tags) == 0 })
	for _, a := range modelKeeps(rules, repository, listed, now) {
		stays[a.digest] = true
	}
	var deletionFails func(a modelArtifact) bool
	deletionFails = func(a modelArtifact) bool {
		return len(a.tags) > 0 && modelImmutable(immutability, repository, a) || slices.ContainsFunc(all, func(part modelArtifact) bool {
			return (part.subject == a.digest || part.digest == a.child && len(part.tags) == 0) && deletionFails(part)
		})
	}
	for _, a := range listed {
		stays[a.digest] = stays[a.digest] || modelImmutable(immutability, repository, a) || deletionFails(a)
		// Releases also go by the name without its first element. That is not carried over to repositories that Harbor never had.
		if _, short, nested := strings.Cut(repository, "/"); nested && slices.Contains(modelRepositories[:5], repository) {
			stays[a.digest] = stays[a.digest] || modelImmutable(immutability, short, a)
		}
	}
	for range all {
		for _, a := range all {
			stays[a.digest] = stays[a.digest] || a.subject != "" && (stays[a.subject] || !exists[a.subject])
			stays[a.child] = stays[a.child] || stays[a.digest]
		}
	}
	return stays
}

// relate turns some artifacts into indexes, referrers, signatures and attestations.
func relate(random *rand.Rand, all []modelArtifact, tags []retention.Tag, images []retention.Image) {
	for i := 1; i < len(all); i++ {
		a, earlier := &all[i], all[random.IntN(i)]
		subject := pick(random, earlier.digest, earlier.digest, fmt.Sprintf("sha256:%064x", 100+i))
		kind := pick(random, "", "index", "referrer", ".sig", ".att")
		name := strings.Replace(subject, ":", "-", 1) + kind
		switch {
		case kind == "index" && earlier.subject == "":
			a.child, images[i].Children = earlier.digest, []string{earlier.digest}
		case kind == "referrer":
			a.subject, images[i].Subject = subject, subject
		case strings.HasPrefix(kind, ".") && len(a.tags) == 1 && !slices.ContainsFunc(tags, func(tag retention.Tag) bool { return tag.Name == name }):
			tags[slices.IndexFunc(tags, func(tag retention.Tag) bool { return tag.Digest == a.digest })].Name = name
			a.tags[0] = name
			if kind == ".sig" {
				a.subject = subject
			}
		}
		if len(images[i].Children) == 0 && random.IntN(2) == 0 { // It was pulled by a tag that has moved on.
			images[i].PulledByDigest = time.Time{}
		}
	}
}

func TestRetentionSparesWhatHarborSpares(t *testing.T) {
	now, deleted := time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC), 0
	for seed := range uint64(4000) {
		random := rand.New(rand.NewPCG(seed, 2))
		theirs := retentionPolicy{Algorithm: "or", Rules: []rule{randomRule(random), randomRule(random)}}
		theirs.Trigger.Settings.Cron = "0 0 0 * * *"
		if odd := &theirs.Rules[0]; random.IntN(10) == 0 {
			odd.Params = pick(random, nil, map[string]any{odd.Template: "1"})
		}
		immutability := []rule{randomRule(random), randomRule(random)}[:random.IntN(3)]
		set := &ruleSet{project: "p", repositories: modelRepositories[:5], note: func(string, ...any) {}}
		ours := &proto.Policy{Immutable: set.immutable(immutability)}
		ours.Retention = set.spareByShortName(set.retention(theirs))
		compiled := compile(t, ours)
		for _, repository := range modelRepositories {
			all, tags, images := randomArtifacts(random, now)
			relate(random, all, tags, images)
			for i, tag := range tags {
				tags[i].Immutable = compiled.Immutable("p/"+repository, tag.Name)
			}
			stays := modelSurvivors(theirs.Rules, immutability, repository, all, now)
			for _, d := range retention.Decide(compiled.Retention("p/"+repository), tags, images, now) {
				deleted++
				if stays[d.Digest] {
					t.Fatalf("seed %d: %s of %s stays in Harbor\n%v, immutable %v\n%s%+v", seed, d.Reference(), repository, theirs.Rules, immutability, policy.FormatProjectRules(ours), all)
				}
			}
			if deletesMore("p/"+repository, ours, ours) {
				t.Fatalf("seed %d: these delete more than themselves:\n%s", seed, policy.FormatProjectRules(ours))
			}
		}
	}
	if deleted < 5000 {
		t.Errorf("the rules deleted only %d tags and images: the test looks at too little", deleted)
	}
}

func TestImmutabilityIsExactOrListed(t *testing.T) {
	exact := 0
	for seed := range uint64(500) {
		r, noted := randomRule(rand.New(rand.NewPCG(seed, 1))), false
		set := &ruleSet{project: "p", repositories: modelRepositories[:5], note: func(string, ...any) { noted = true }}
		compiled := compile(t, &proto.Policy{Immutable: set.immutable([]rule{r})})
		for _, repository := range modelRepositories {
			for _, tag := range modelTags {
				s := r.Scope["repository"][0]
				theirs := !r.Disabled && modelMatch(s.Pattern, repository) != (s.Decoration == "repoExcludes") && modelSelects(r.Tags[0], modelArtifact{tags: []string{tag}})
				if ours := compiled.Immutable("p/"+repository, tag); ours != theirs && (ours || !noted) {
					t.Fatalf("seed %d: by %v, %s:%s is immutable in Harbor: %t, here: %t", seed, r, repository, tag, theirs, ours)
				}
			}
		}
		if !noted {
			exact++
		}
	}
	if exact < 100 {
		t.Errorf("only %d rules were exact", exact)
	}
}

// TestDoubtfulPatterns has patterns that Harbor's matcher reads in its own way.
func TestDoubtfulPatterns(t *testing.T) {
	for _, text := range []string{"{app,app/**}", "{**,x}", "{x,**/y}", "a*{,b}", "a***", "*{a/x,b/y}", "{a", "a}", "[a", "a//b", "a/", "[z-a]", strings.Repeat("{a,b}", 40)} {
		if p := parsePattern(text); p != nil {
			t.Errorf("%q is taken for %s", text, p.expression)
		}
	}
}
