package traces

import (
	"io"
	"testing"

	"github.com/atollregistry/atoll/node/nodetest/alloctest"
)

func TestAllocations(t *testing.T) {
	alloctest.Check(t, func(tb testing.TB) []alloctest.Function {
		return []alloctest.Function{{Name: "without tracing", Allocs: 0, Call: func() {
			ctx, step := Start(tb.Context(), "step")
			call := Call(For(ctx, ctx), "call", "n2")
			_, answer := Answer(ctx, nil, "call", call.Parent())
			answer.End(nil)
			call.End(io.EOF)
			step.End(nil)
		}}}
	})
}
