package rules

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/projects"
	retentionapi "github.com/atollregistry/atoll/gateway/api/retention"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// maxEffects bounds the repositories for which a command says what a rule does.
const maxEffects = 20

var retention = kind{
	group: "retention", noun: "retention rule",
	split: func(p *proto.Policy) []*proto.Policy {
		return each(p.GetRetention(), func(one []*proto.RetentionRule) *proto.Policy { return &proto.Policy{Retention: one} })
	},
	removal:   func(number int) policy.RulesEdit { return policy.RulesEdit{RemoveRetention: number} },
	effects:   tagEffects("no tag or image that exists today is deleted", "deleted after the notice period, unless you change the rules", deletions),
	endangers: true,
}

var immutable = kind{
	group: "immutable", noun: "rule of immutable tags",
	split: func(p *proto.Policy) []*proto.Policy {
		return each(p.GetImmutable(), func(one []*proto.ImmutableTags) *proto.Policy { return &proto.Policy{Immutable: one} })
	},
	removal: func(number int) policy.RulesEdit { return policy.RulesEdit{RemoveImmutable: number} },
	effects: tagEffects("no tag that exists today is immutable", "immutable", func(p projects.TagPreview) string { return sample(p, p.Immutable) }),
}

// NewRetentionCommands returns 'atoll retention add', 'list' and 'remove'. Their group has the flags that name the cluster.
func NewRetentionCommands() []*cobra.Command {
	return []*cobra.Command{cli.WithJSON(newRetentionAddCommand()), cli.WithJSON(retention.newListCommand()), cli.WithJSON(retention.newRemoveCommand())}
}

func newRetentionAddCommand() *cobra.Command {
	keep := &proto.KeepTags{}
	var pushed, pulled, untagged input.Lifetime
	cmd := &cobra.Command{
		Use: "add REPOSITORIES", Short: "Add a rule that deletes all tags but those that it keeps", Args: cobra.ExactArgs(1),
		Long: `A tag stays if any flag of any rule keeps it. The others are deleted after retention.notice (one
day), and can then be restored from history. An image that was pulled outlives its last tag by
30 days from that pull, or by the time in --untagged-after or --keep-pulled-within.` + whereRulesGo,
		Example: "  atoll retention add 'shop/**' --keep-newest 10 --keep-tags 'v*' --dry-run",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if keep.Tags, err = tagPatterns(keep.GetTags()); err != nil {
				return fmt.Errorf("--keep-tags: %w", err)
			}
			keep.PushedWithinMs = time.Duration(pushed).Milliseconds()
			keep.PulledWithinMs = time.Duration(pulled).Milliseconds()
			rule := &proto.RetentionRule{UntaggedAfterMs: time.Duration(untagged).Milliseconds()}
			if pb.Size(keep) > 0 {
				rule.Keep = keep
			}
			if pb.Size(rule) == 0 {
				return errors.New("say what the rule keeps, as with --keep-newest 10, or give --untagged-after")
			}
			return retention.add(cmd, args[0], func(pattern string, _ *proto.Policy) policy.RulesEdit {
				rule.Repositories = []string{pattern}
				return policy.RulesEdit{Add: &proto.Policy{Retention: []*proto.RetentionRule{rule}}}
			})
		},
	}
	flags := cmd.Flags()
	flags.Uint32Var(&keep.Newest, "keep-newest", 0, "keep the newest `N` tags of each repository")
	flags.StringArrayVar(&keep.Tags, "keep-tags", nil, "keep the tags that match these `PATTERNS`, like 'v*,latest' or semver:stable; repeatable")
	flags.Var(&pushed, "keep-pushed-within", "keep the tags that were pushed within this time, like 14d")
	flags.Var(&pulled, "keep-pulled-within", "keep the tags that were pulled within this time, like 30d")
	flags.Var(&untagged, "untagged-after", "delete images without a tag after this time, like 7d")
	return withChangeFlags(cmd)
}

// NewImmutableCommand returns the command 'atoll immutable'.
func NewImmutableCommand() *cobra.Command {
	var tags []string
	add := &cobra.Command{
		Use: "add REPOSITORIES --tags PATTERNS", Short: "Keep tags from being overwritten or deleted", Args: cobra.ExactArgs(1),
		Long:    "Such a tag can be pushed once. After that nobody can move or delete it, not even retention." + whereRulesGo,
		Example: "  atoll immutable add 'shop/**' --tags 'v*'",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if tags, err = tagPatterns(tags); err != nil {
				return fmt.Errorf("--tags: %w", err)
			}
			if len(tags) == 0 {
				return errors.New("say which tags are immutable, as with --tags 'v*'")
			}
			return immutable.add(cmd, args[0], func(pattern string, _ *proto.Policy) policy.RulesEdit {
				return policy.RulesEdit{Add: &proto.Policy{Immutable: []*proto.ImmutableTags{{Repositories: []string{pattern}, Tags: tags}}}}
			})
		},
	}
	add.Flags().StringArrayVar(&tags, "tags", nil, "`PATTERNS` of tags, like 'v*,stable' or semver:stable; repeatable")
	group := cli.NewGroup("immutable", "Keep the tags of releases from being overwritten or deleted", "",
		cli.ForCluster(withChangeFlags(add)), cli.ForCluster(immutable.newListCommand()), cli.ForCluster(immutable.newRemoveCommand()))
	group.SuggestFor = []string{"immutability", "protect"}
	return group
}

// tagPatterns splits the values of a flag at commas, and checks each pattern. A list with a regular expression stays whole and is
// refused: what follows the comma could be meant as an expression or as a plain pattern.
func tagPatterns(values []string) (patterns []string, _ error) {
	for _, value := range values {
		if strings.Contains(value, "regex:") {
			patterns = append(patterns, value)
		} else {
			patterns = append(patterns, strings.Split(value, ",")...)
		}
	}
	cli.TrimEntries(patterns)
	for _, pattern := range patterns {
		if err := policy.CheckNewTags(pattern); err != nil {
			return nil, err
		}
	}
	return patterns, nil
}

// sample counts and names some tags of a repository; empty for none.
func sample(p projects.TagPreview, tags projects.TagSample) string {
	if tags.Count == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %s: %s", tags.Count, cli.Count(p.Tags, "tag"), tags.List())
}

func deletions(p projects.TagPreview) string {
	text := sample(p, p.Deleted)
	if p.Manifests > 0 {
		text += "; " + cli.Count(p.Manifests, "image") + ", counting platforms and signatures"
	}
	if p.Doubtful > 0 {
		text += fmt.Sprintf("; %d may be newer than all tags that stay", p.Doubtful)
	}
	if p.InUse > 0 {
		text += fmt.Sprintf("; %s in use, which 'atoll retention plan' marks", cli.Count(p.InUse, "tag"))
	}
	if p.OnlyImmutable.Count > 0 {
		text = cmp.Or(text, "nothing") + "; these stay only because they are immutable: " + sample(p, p.OnlyImmutable)
	}
	return strings.TrimPrefix(text, "; ")
}

// tagEffects returns the effects of a kind whose rules do something to tags. none is the line for nothing, fate says what happens, and
// affected to what in a repository.
func tagEffects(none, fate string, affected func(projects.TagPreview) string) func(*cobra.Command, *ruleSet, string, string) ([]string, error) {
	return func(cmd *cobra.Command, set *ruleSet, text, pattern string) (lines []string, _ error) {
		previews, err := previewTags(cmd, set, text, pattern)
		for _, p := range previews {
			if what := affected(p); what != "" {
				lines = append(lines, "  "+p.Repository+": "+what)
			}
		}
		switch {
		case err != nil:
			return nil, err
		case len(lines) == 0:
			return []string{none}, nil
		}
		return append([]string{"by all rules together, these are " + fate + ":"}, brief.List(lines, maxEffects, "  and more in %d repositories")...), nil
	}
}

// previewTags returns what the rules of a text do in the repositories of a pattern.
func previewTags(cmd *cobra.Command, set *ruleSet, text, pattern string) (previews []projects.TagPreview, _ error) {
	scope, err := policy.ParseRepositories(pattern)
	if err != nil {
		return nil, err
	}
	for next := (api.Page{Limit: 1000}); ; {
		var page *api.List[projects.TagPreview]
		if set.project == "" {
			page, err = cli.Run(cmd, retentionapi.PreviewPolicyTags, retentionapi.PreviewPolicyTagsInput{
				Page: next, Body: retentionapi.DraftPolicy{Text: text, Pattern: pattern},
			})
		} else {
			page, err = cli.Run(cmd, projects.PreviewTags, projects.PreviewTagsInput{Name: set.project, Page: next, Body: projects.DraftRules{Rules: text}})
		}
		if err != nil {
			return nil, err
		}
		previews = append(previews, slices.DeleteFunc(page.Items, func(p projects.TagPreview) bool { return !scope.Has(p.Repository) })...)
		if next.After = page.Next; page.Next == "" {
			return previews, nil
		}
	}
}
