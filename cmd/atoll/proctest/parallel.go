package proctest

import "flag"

// clustersAtOnce is more than a small machine has cores.
const clustersAtOnce = "4"

// OverlapWaits is for the TestMain of tests that wait for nodes on the real clock more than they compute. It lets more of them
// run side by side than go test would, unless -parallel is given.
func OverlapWaits() {
	flag.Parse()
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if given {
		return
	}
	if err := flag.Set("test.parallel", clustersAtOnce); err != nil {
		panic(err)
	}
}
