package artifact

import (
	"fmt"
	"testing"
)

// Apply asks for the kind of a stored manifest when it restores an image that a failback has pinned. So the programs of
// all releases must read odd manifests alike, whatever Go has built them. These are the answers of 0.7.0 with Go 1.26.
func TestOddManifestsAreReadAsInEveryRelease(t *testing.T) {
	for _, test := range []struct{ name, content, want string }{
		{"the last duplicate counts", `{"artifactType":"a","artifactType":"b"}`, `"b" []`},
		{"null does not replace a text", `{"artifactType":"a","artifactType":null}`, `"a" []`},
		{"duplicate lists share entries", `{"layers":[{"size":1},{"size":2}],"layers":[{"digest":"d"}]}`, `"" [{ d 1  map[]}]`},
		{"duplicate maps add up", `{"layers":[{"annotations":{"a":"1"},"annotations":{"b":"2"}}]}`, `"" [{  0  map[a:1 b:2]}]`},
		{"case does not matter", `{"layers":[{"ARTIFACTTYPE":"a"}]}`, `"" [{  0 a map[]}]`},
		{"the last of two cases counts", `{"artifactType":"a","ArtifactType":"b"}`, `"b" []`},
		{"the long s is an s", `{"layers":[{"annotationſ":{"a":"1"}}]}`, `"" [{  0  map[a:1]}]`},
		{"dashes and underscores matter", `{"artifact_type":"a","artifact-type":"b"}`, `"" []`},
		{"each invalid byte is replaced", "{\"artifactType\":\"a\xff\xfe\"}", `"a\ufffd\ufffd" []`},
		{"so is a lone surrogate", `{"artifactType":"\ud800a"}`, `"\ufffda" []`},
		{"a wrong type leaves the rest", `{"layers":[{"annotations":7,"size":-1,"digest":"d"}],"artifactType":"a"}`, `"a" [{ d 0  map[]}]`},
		{"an annotation of a wrong type is empty", `{"layers":[{"annotations":{"a":1,"b":"2"}}]}`, `"" [{  0  map[a: b:2]}]`},
		{"nothing counts of a text that is cut off", `{"artifactType":"a","layers":[`, `"" []`},
	} {
		m := Parse([]byte(test.content))
		if got := fmt.Sprintf("%+q %v", m.ArtifactType, m.Layers); got != test.want {
			t.Errorf("%s: got %s, want %s", test.name, got, test.want)
		}
	}
}
