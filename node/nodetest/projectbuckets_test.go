package nodetest

import (
	"context"
	"errors"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	atoll "github.com/atollregistry/atoll/proto"
)

// These are the rows of TestEveryBucketIsRestored for projects. The project "many" has more tags than its quota allows, all immutable.
func init() {
	fillers = append(fillers, func(ctx context.Context, store *metadata.Store) error {
		rules, err := policy.ParseProjectRules("many", []byte(`{immutable: [{tags: ["*"]}], retention: [{keep: {newest: 5000}}]}`))
		project := &atoll.Project{
			Description: "all fields", Visibility: atoll.Visibility_VISIBILITY_INTERNAL, QuotaBytes: 1, QuotaTags: 1, Rules: rules,
			Members: []*atoll.Member{{Subject: "user:ann", Role: atoll.Role_ROLE_OWNER}},
		}
		return errors.Join(err,
			store.EditProject(metadata.WithAccount(ctx, "user:ann"), "many", func(*policy.Compiled, *atoll.Project) (metadata.ProjectEdit, error) {
				return metadata.ProjectEdit{Next: project}, nil
			}),
			store.PutAccount(ctx, &atoll.Account{Name: "many+ci", Kind: atoll.AccountKind_ACCOUNT_KIND_ROBOT, Project: "many"}, nil),
			store.PutWebhook(ctx, &atoll.PutWebhook{Webhook: &atoll.Webhook{
				Name: "many+ci", Project: "many", Url: "https://registry.invalid", Repositories: []string{"many/**"}, Paused: true,
			}}),
			store.ChangeSettings(ctx, func(s *atoll.Settings) {
				s.PublicProjectsForbidden, s.SelfService, s.SelfServiceQuotaBytes = true, true, 1<<30
			}))
	})
}
