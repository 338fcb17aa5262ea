package access

import (
	"context"

	atoll "github.com/atollregistry/atoll/proto"
)

// AwaitedRequest is about the list of what a restore has yet to bring. It does one thing.
type AwaitedRequest struct {
	// Begin and End name the backup, before and after its names are added.
	Begin  string `json:"begin,omitempty"`
	Resume bool   `json:"resume,omitempty"`
	End    string `json:"end,omitempty"`
	// Add and Drop change the list.
	Add  []*atoll.AwaitedName `json:"add,omitempty"`
	Drop []*atoll.AwaitedName `json:"drop,omitempty"`
	// After asks for the next entries of its kind and repository.
	After *atoll.AwaitedName `json:"after,omitempty"`
}

// AwaitedAnswer answers that.
type AwaitedAnswer struct {
	// Whole says that an earlier run has written the list.
	Whole bool                 `json:"whole,omitempty"`
	Names []*atoll.AwaitedName `json:"names,omitempty"`
}

// Awaited serves a restore. It can be repeated.
func (o *Access) Awaited(ctx context.Context, request AwaitedRequest) (answer AwaitedAnswer, err error) {
	switch after := request.After; {
	case request.Begin != "":
		answer.Whole, err = o.Store.BeginAwaiting(ctx, request.Begin, request.Resume)
	case request.End != "":
		err = o.Store.EndListing(ctx, request.End)
	case after != nil:
		answer.Names, err = o.Store.Awaited(ctx, after.GetKind(), after.GetRepository(), after.GetName())
	default:
		err = o.Store.ChangeAwaited(ctx, request.Add, request.Drop)
	}
	return answer, err
}
