package contents

import (
	"cmp"
	"context"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// ResolveNameInput is the input of ResolveName.
type ResolveNameInput struct {
	Text string `query:"text" required:"true" maxLength:"1024" doc:"An image, a repository or a pattern, with or without a host."`
	Use  string `query:"use" enum:"look,rule,change,delete" default:"look" doc:"What the name is for. Only a look drops the host of another registry."`
	Host string `query:"host" maxLength:"255" doc:"The host at which you reach the registry, in case a proxy hides it."`
	Find bool   `query:"find" doc:"Also say whether the name is absent."`
}

func (c *Contents) resolveName(ctx context.Context, in *ResolveNameInput) (api.ResolvedName, error) {
	client := api.ClientOf(ctx)
	client.Asked = cmp.Or(in.Host, client.Asked)
	ctx = api.WithCaller(ctx, api.CallerOf(ctx), client)
	resolved, err := c.api.ResolveName(ctx, c.store, in.Text, reference.Use(in.Use))
	if err == nil && in.Find {
		resolved.Absent, err = c.api.IsAbsent(ctx, c.store, cmp.Or(resolved.Repository, resolved.Name))
	}
	return resolved, err
}
