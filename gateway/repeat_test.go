package gateway

import (
	"errors"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/gatewaytest"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
)

// TestRepeatedChunks repeats chunks, as a client does that got no response, and continues. In each row "POST" stands
// for the upload's first Location, and a number for that of the response to that step, from 1 on; steps without a body
// finish the upload.
func TestRepeatedChunks(t *testing.T) {
	const first, second, third = "the first bytes, ", "the second ones, ", "and the last"
	type step struct {
		to   int // 0 for POST
		body string
	}
	for name, c := range map[string]struct {
		steps []step
		blob  string
		last  int
	}{
		"nothing twice":                         {[]step{{0, first}, {1, second}}, first + second, 2},
		"all to the first Location":             {[]step{{0, first}, {0, second}, {0, third}}, first + second + third, 0},
		"equal chunks to the first Location":    {[]step{{0, first}, {0, first}, {0, first}}, first + first + first, 0},
		"the whole again":                       {[]step{{0, first + second}, {0, first + second}}, first + second, 2},
		"the whole again, ended where it began": {[]step{{0, first + second}, {0, first + second}}, first + second, 0},
		"the whole three times":                 {[]step{{0, first}, {0, first}, {0, first}}, first, 3},
		"the first chunk again":                 {[]step{{0, first}, {0, first}, {2, second}, {3, third}}, first + second + third, 4},
		"a later chunk again":                   {[]step{{0, first}, {1, second}, {1, second}, {3, third}}, first + second + third, 4},
		"each chunk again":                      {[]step{{0, first}, {0, first}, {2, second}, {2, second}, {4, third}, {4, third}}, first + second + third, 6},
		"a later chunk again, and longer":       {[]step{{0, first}, {1, second}, {1, second + third}}, first + second + third, 3},
		"two chunks again, cut anew":            {[]step{{0, first}, {1, second}, {2, third}, {1, second[:5]}, {4, second[5:] + third[:3]}, {5, third[3:]}}, first + second + third, 6},
		"a byte":                                {[]step{{0, "a"}, {0, "a"}, {0, "a"}}, "aaa", 3},
	} {
		for _, algorithm := range []string{reference.SHA256, reference.SHA512} {
			t.Run(name+", "+algorithm, func(t *testing.T) {
				r := newRegistry(t, Config{})
				r.blobs.extentBytes = 8
				locations := []string{r.want(http.StatusAccepted, http.MethodPost, "/v2/a/blobs/uploads/", nil).Header.Get("Location")}
				for _, step := range c.steps {
					reply := r.want(http.StatusAccepted, http.MethodPatch, locations[step.to], strings.NewReader(step.body))
					locations = append(locations, reply.Header.Get("Location"))
				}
				r.finish(locations[c.last], reference.DigestOf(algorithm, []byte(c.blob)), c.blob)
			})
		}
	}
}

// finish finishes an upload and checks the result.
func (r *registry) finish(location, digest, want string) {
	r.t.Helper()
	r.want(http.StatusCreated, http.MethodPut, location+"&digest="+digest, nil)
	r.want(http.StatusCreated, http.MethodPut, location+"&digest="+digest, nil)
	content, err := io.ReadAll(r.want(http.StatusOK, http.MethodGet, "/v2/a/blobs/"+digest, nil).Body)
	if err != nil || string(content) != want {
		r.t.Errorf("the blob is %q, not %q: %v", content, want, err)
	}
}

// TestBrokenChunkComesAgain: when a broken chunk is repeated, its full extents are on record. It may be repeated in the
// last step too.
func TestBrokenChunkComesAgain(t *testing.T) {
	const begin, chunk = "the beginning, ", "and a chunk of several extents"
	for _, c := range []struct {
		name, before string
		method       string
	}{
		{"the whole", "", http.MethodPatch},
		{"a later chunk", begin, http.MethodPatch},
		{"the last chunk", begin, http.MethodPut},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRegistry(t, Config{})
			r.blobs.extentBytes = 8
			location := r.want(http.StatusAccepted, http.MethodPost, "/v2/a/blobs/uploads/", nil).Header.Get("Location")
			if c.before != "" {
				location = r.want(http.StatusAccepted, http.MethodPatch, location, strings.NewReader(c.before)).Header.Get("Location")
			}
			recorded := r.metadata.count("ExtendUpload")
			broken := io.MultiReader(strings.NewReader(chunk[:20]), failingReader{errors.New("the connection breaks")})
			if _, err := r.try(http.MethodPatch, location, broken); err == nil {
				t.Fatal("the chunk did not break off")
			}
			gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return r.metadata.count("ExtendUpload") > recorded })
			digest := reference.DigestOf(reference.SHA256, []byte(c.before+chunk))
			if c.method == http.MethodPut {
				r.want(http.StatusCreated, http.MethodPut, location+"&digest="+digest, strings.NewReader(chunk))
			} else {
				location = r.want(http.StatusAccepted, http.MethodPatch, location, strings.NewReader(chunk)).Header.Get("Location")
			}
			r.finish(location, digest, c.before+chunk)
		})
	}
}

// TestChunkTwiceAtOnce: the first try is still being recorded when the second arrives.
func TestChunkTwiceAtOnce(t *testing.T) {
	r := newRegistry(t, Config{})
	location := r.want(http.StatusAccepted, http.MethodPost, "/v2/a/blobs/uploads/", nil).Header.Get("Location")
	tries := [3]*heldBody{newHeldBody("same"), newHeldBody("same"), newHeldBody("else")}
	statuses := [3]chan int{}
	for i, body := range tries {
		statuses[i] = make(chan int, 1)
		go func() {
			response, err := r.try(http.MethodPatch, location, body)
			if err != nil {
				t.Error(err)
				statuses[i] <- 0
				return
			}
			_ = response.Body.Close()
			statuses[i] <- response.StatusCode
		}()
	}
	// All see an empty upload before any of them ends.
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return r.metadata.count("Upload") == len(tries) })
	for i, want := range []int{http.StatusAccepted, http.StatusAccepted, http.StatusRequestedRangeNotSatisfiable} {
		close(tries[i].open)
		if got := <-statuses[i]; got != want {
			t.Errorf("try %d, of %s: %d, want %d", i, "same same else"[5*i:5*i+4], got, want)
		}
	}
	r.finish(location, reference.DigestOf(reference.SHA256, []byte("same")), "same")
}

// TestOffsets: an old or forged Location does no harm.
func TestOffsets(t *testing.T) {
	r := newRegistry(t, Config{})
	upload := strings.TrimSuffix(r.want(http.StatusAccepted, http.MethodPost, "/v2/a/blobs/uploads/", nil).Header.Get("Location"), "?offset=0")
	r.want(http.StatusAccepted, http.MethodPatch, upload, strings.NewReader("0123"))
	ahead := r.want(http.StatusRequestedRangeNotSatisfiable, http.MethodPatch, upload+"?offset=5", strings.NewReader("5"))
	if location := ahead.Header.Get("Location"); location != upload+"?offset=4" || ahead.Header.Get("Range") != "0-3" {
		t.Errorf("one that is ahead is told %q, %q", location, ahead.Header.Get("Range"))
	}
	for i, offset := range []string{"?offset=", "?offset=-1", "?offset=1e1", "?offset=99999999999999999999", "?offset=%00", ""} {
		r.want(http.StatusAccepted, http.MethodPatch, upload+offset, strings.NewReader(string(rune('4'+i))))
	}
	// A chunk with a Content-Range belongs where that says.
	r.want(http.StatusAccepted, http.MethodPatch, upload+"?offset=2", strings.NewReader("abc"), "Content-Range", "10-12")
	r.want(http.StatusRequestedRangeNotSatisfiable, http.MethodPatch, upload+"?offset=10", strings.NewReader("abc"), "Content-Range", "10-12")
	// The digest follows a second question mark. With a wrong one, the upload is gone.
	const content = "0123456789abc"
	r.want(http.StatusCreated, http.MethodPut, upload+"?offset=13?digest="+reference.DigestOf(reference.SHA256, []byte(content)), nil)
	upload = r.want(http.StatusAccepted, http.MethodPost, "/v2/a/blobs/uploads/", nil).Header.Get("Location")
	r.want(http.StatusAccepted, http.MethodPatch, upload, strings.NewReader(content))
	r.want(http.StatusAccepted, http.MethodPatch, upload, strings.NewReader(content[:7]))
	r.want(http.StatusBadRequest, http.MethodPut, upload+"&digest="+reference.DigestOf(reference.SHA256, []byte(content)), nil)
	r.want(http.StatusNotFound, http.MethodGet, upload, nil)
	if _, err := r.metadata.UploadFrom(t.Context(), "a", "upload-2", "", 0); !errors.Is(err, metadata.ErrUploadUnknown) {
		t.Errorf("the upload of the wrong bytes is there: %v", err)
	}
}

// TestUploadLocation: clients that need an absolute URL get one, if the node knows it.
func TestUploadLocation(t *testing.T) {
	r := newRegistry(t, Config{TrustedProxies: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}})
	for _, c := range []struct {
		header []string
		base   string
	}{
		{nil, r.server.URL},
		{[]string{"X-Forwarded-Proto", "https", "X-Forwarded-Host", "registry.example"}, "https://registry.example"},
		{[]string{"X-Forwarded-For", "192.0.2.1"}, ""}, // the proxy does not report the URL
	} {
		begun := r.want(http.StatusAccepted, http.MethodPost, "/v2/a/blobs/uploads/", nil, c.header...).Header
		want := ""
		if c.base != "" {
			want = c.base + begun.Get("Location")
		}
		if got := begun.Get("Docker-Upload-Location"); got != want {
			t.Errorf("%q: %q, not %q", c.header, got, want)
		}
	}
}
