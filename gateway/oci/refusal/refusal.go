// Package refusal has the gateway's errors, and adds messages for the client to them.
package refusal

// A refusal by a gate or a ban has the value ByGate under the key DetailBy in its detail.
const (
	DetailBy = "by"
	ByGate   = "gate"
	// DetailBan has the id of the ban.
	DetailBan = "ban"
)

// Refusal is an error with a message for the client.
type Refusal struct {
	cause error
	// Message and Detail are sent to the client.
	Message string
	Detail  any
	// RetryAfter is in seconds; 0 for the cause's default.
	RetryAfter int
}

// New returns an error that wraps cause, with a message and a detail for the client.
func New(cause error, message string, detail any) error {
	return &Refusal{cause: cause, Message: message, Detail: detail}
}

// For is New with a Retry-After in seconds.
func For(cause error, seconds int, message string) error {
	return &Refusal{cause: cause, Message: message, RetryAfter: seconds}
}

func (r *Refusal) Error() string { return r.cause.Error() + ": " + r.Message }

// Unwrap returns the cause.
func (r *Refusal) Unwrap() error { return r.cause }
