// Package requesttest sends the HTTP requests of tests, and reads their answers whole.
package requesttest

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
)

// New returns a request that ends with the test.
func New(t testing.TB, method, url string, body io.Reader) *http.Request {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, body)
	if err != nil {
		t.Fatal(err)
	}
	return request
}

// Answer is a response whose body has been read and closed.
type Answer struct {
	*http.Response
	Text string
}

// Read takes the results of a client's Do or Get. After an error in the body, the answer has what has arrived.
func Read(response *http.Response, err error) (Answer, error) {
	if err != nil {
		return Answer{}, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return Answer{response, string(body)}, err
}

// Do sends a request, and fails the test unless a whole answer arrives, with any status.
func Do(t testing.TB, client *http.Client, request *http.Request) Answer {
	t.Helper()
	answer, err := Read(client.Do(request))
	if err != nil {
		t.Fatalf("%s %s: %v", request.Method, request.URL, err)
	}
	return answer
}

// Metric returns the value of a series, with its labels, on a page of Prometheus metrics. It fails the test if the page
// lacks it.
func Metric(t testing.TB, page, series string) float64 {
	t.Helper()
	_, rest, _ := strings.Cut(page, "\n"+series+" ")
	number, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(number, 64)
	if err != nil {
		t.Fatalf("the metrics lack %s: %v", series, err)
	}
	return value
}
