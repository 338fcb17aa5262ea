package layout

import (
	"testing"

	"github.com/atollregistry/atoll/node/nodetest/alloctest"
)

func BenchmarkHot(b *testing.B)    { alloctest.Bench(b, hotFunctions) }
func TestAllocations(t *testing.T) { alloctest.Check(t, hotFunctions) }

// hotFunctions are what is done for each extent that is written, and each range that is read.
func hotFunctions(t testing.TB) []alloctest.Function {
	nodes := testNodes(7, "a", "b", "c")
	l := testLayout(t, 3, 2, 256<<10, 1<<30)
	var bytes int
	return []alloctest.Function{
		{Name: "place an extent on 5 of 7 nodes", Allocs: 10, Call: func() {
			chosen, err := Choose(nodes, false, 0, testRules())
			if err == nil {
				_, err = Place(nodes, "upload", int(chosen.GetDataShards()+chosen.GetParityShards()))
			}
			if err != nil {
				t.Fatal(err)
			}
		}},
		{Name: "layout of a range of 16 MiB", Allocs: 0, Call: func() {
			first, stripes := stripesOf(l, 300<<20, 16<<20)
			for stripe := first; stripe < first+stripes; stripe++ {
				r := l.StripeRange(stripe, 300<<20, 16<<20)
				bytes += r.To - r.From + int(l.CellOffset(stripe)) + l.CellBytes(stripe)
			}
		}},
	}
}
