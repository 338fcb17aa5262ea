package cli

import (
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// listPage is how many entries of a list are asked for at a time.
const listPage = 1000

// ForCluster gives a command the flags --data, --server and --json, which Run, Show and PrintList read.
func ForCluster(cmd *cobra.Command) *cobra.Command { return WithJSON(WithData(cmd)) }

// WithData gives a command the flags --data and --server. A group of NewGroup passes them on to its commands.
func WithData(cmd *cobra.Command) *cobra.Command {
	flags := cmd.Flags()
	if cmd.Annotations[groupsOthers] != "" {
		flags = cmd.PersistentFlags()
	}
	AddDataFlag(flags, new(string))
	return cmd
}

// Data returns the folder or the registry that the flags of AddDataFlag name, on a command or on a parent.
func Data(cmd *cobra.Command) string { return cmd.Flag("data").Value.String() }

// Run calls a route of the cluster that a command's flags name.
func Run[In, Out any](cmd *cobra.Command, op api.Op[In, Out], in In) (*Out, error) {
	return Do(cmd.Context(), Data(cmd), op, in)
}

// RunLong is Run without a timeout, for work that grows with the registry.
func RunLong[In, Out any](cmd *cobra.Command, op api.Op[In, Out], in In) (*Out, error) {
	return sendUnbounded[Out](cmd.Context(), Data(cmd), op.Request(in))
}

// Show is Run, and prints the answer by tell, or as JSON.
func Show[In, Out any](cmd *cobra.Command, op api.Op[In, Out], in In, tell func(io.Writer, *Out) error) error {
	answer, err := Run(cmd, op, in)
	if err != nil {
		return err
	}
	return Print(cmd, answer, func(w io.Writer) error { return tell(w, answer) })
}

// Do calls a route of a registry, or of the first node of a folder that runs. What the API refuses is an *api.Error.
func Do[In, Out any](ctx context.Context, data string, op api.Op[In, Out], in In) (*Out, error) {
	return send[Out](ctx, data, op.Request(in))
}

// DoBriefly is Do for a route that a node answers from memory. It gives up sooner on a node that hangs.
func DoBriefly[In, Out any](ctx context.Context, data string, op api.Op[In, Out], in In) (*Out, error) {
	return DoWithin(ctx, socket.AnswerTimeout, data, op, in)
}

// DoWithin is Do with a timeout of the caller's choice.
func DoWithin[In, Out any](
	ctx context.Context, timeout time.Duration, data string, op api.Op[In, Out], in In,
) (*Out, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return sendUnbounded[Out](ctx, data, op.Request(in))
}

func send[T any](ctx context.Context, data string, request api.Request) (*T, error) {
	ctx, cancel := context.WithTimeout(ctx, socket.WorkTimeout)
	defer cancel()
	return sendUnbounded[T](ctx, data, request)
}

func sendUnbounded[T any](ctx context.Context, data string, request api.Request) (*T, error) {
	answer, err := Ask(data, func(where string) (*T, error) {
		answer := new(T)
		return answer, request.Send(ctx, remote.Sender(where), answer)
	})
	refused, ok := errors.AsType[*api.Error](err)
	if ok && refused.Status < http.StatusInternalServerError && refused.Status != http.StatusUnauthorized {
		return nil, refused // It says all, whoever was asked.
	}
	return answer, err
}

// Pages visits the list that a route answers with, page by page.
func Pages[In, T any, Out api.Lister[T]](ctx context.Context, data string, op api.Op[In, Out], in In, visit func(items []T) error) error {
	request := op.Request(in)
	return eachPage(ctx, data, request.Path, request.Query, visit)
}

// All returns the entries of all pages. The slice is never nil.
func All[In, T any, Out api.Lister[T]](ctx context.Context, data string, op api.Op[In, Out], in In) ([]T, error) {
	all := []T{}
	err := Pages(ctx, data, op, in, func(page []T) error {
		all = append(all, page...)
		return nil
	})
	return all, err
}

func eachPage[T any](ctx context.Context, data, path string, query url.Values, visit func(items []T) error) error {
	request := api.Request{Method: http.MethodGet, Path: path, Query: url.Values{"limit": {strconv.Itoa(listPage)}}}
	maps.Copy(request.Query, query)
	for {
		page, err := send[api.List[T]](ctx, data, request)
		if err != nil {
			return err
		}
		if err := visit(page.Items); err != nil || page.Next == "" {
			return err
		}
		request.Query.Set("after", page.Next)
	}
}
