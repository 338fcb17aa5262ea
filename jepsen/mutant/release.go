package mutant

// FirstRelease is the commit that counts as the first release, 0.1.0. A cluster that it has founded has level 1.
const FirstRelease = "a86f3636c3dd6351a96ad25df329d2e50e1b499b"

// LastRelease is the commit of the newest release, 0.7.0, from which runs upgrade. A cluster that it has founded has level 7.
const LastRelease = "1327813f73593a3aee4ff28b3584c51e0639d779"

// Mends are of faults that a release is known to have, and that would hide others. They are all that it is excused for.
func Mends(commit string) []Patch {
	if commit != FirstRelease {
		return nil
	}
	return []Patch{{
		// Large manifests of the same size were taken for each other: none had a name in the cache.
		File: "blobstore/cache/cache.go",
		Old:  "\tname := blobName(r.Digest)\n\tc.mu.Lock()\n",
		New:  "\tif r.Digest == \"\" {\n\t\treturn nil\n\t}\n\tname := blobName(r.Digest)\n\tc.mu.Lock()\n",
	}}
}
