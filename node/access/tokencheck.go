package access

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
)

func (o *Access) checkToken(ctx context.Context, token string, image api.ResolvedName) (*decision, error) {
	if err := o.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	who, err := cmp.Or(o.Workloads, &login.Workloads{}).Check(ctx, strings.TrimSpace(token))
	if err != nil {
		return nil, api.Invalid("the token is refused: %v", err)
	}
	check, err := o.checkSubject(ctx, who.Subject.String(), image, who.Subject.Groups)
	if err == nil && who.Subject.Workload && len(check.Grants) == 0 {
		check.Warnings = append(check.Warnings, fmt.Sprintf("the token is valid, but a workload gets only what names it: "+
			"make group:%s a member of the project, or name it in a rule", who.Subject.Groups[0]))
	}
	return check, err
}
