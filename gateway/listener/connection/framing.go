package connection

import "net/http"

// MayHideMore reports whether a proxy may take a request to end elsewhere, so that its connection must close after it (RFC 9112
// section 6.1). A request with both chunks and a Content-Length has two possible ends. net/http drops the length without a trace, so
// this holds for every chunked request. In HTTP/1.0 net/http drops even the Transfer-Encoding.
func MayHideMore(r *http.Request) bool {
	return r.ProtoMajor == 1 && (r.ProtoMinor == 0 || len(r.TransferEncoding) > 0)
}
