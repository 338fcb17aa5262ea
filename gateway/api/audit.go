package api

import "context"

// NoAudit is the audit event of a route that writes no record although its method is not GET.
const NoAudit = "none"

// Trail records who has changed what.
type Trail interface {
	// CheckAudit fails while changes can't be recorded.
	CheckAudit() error
	RecordChange(ctx context.Context, event, object, change string, err error)
}

type recordKey struct{}

// pendingRecord is the audit record that a request owes.
type pendingRecord struct {
	trail   Trail
	event   string
	settled bool
}

// Record writes the audit event of the route that is being handled. err is the result of the attempt to change the object.
func Record(ctx context.Context, object, change string, err error) {
	RecordAs(ctx, SettleAudit(ctx), object, change, err)
}

// RecordAs is Record for a request that does something else than its route usually does.
func RecordAs(ctx context.Context, event, object, change string, err error) {
	SettleAudit(ctx)
	ctx.Value(recordKey{}).(*pendingRecord).trail.RecordChange(ctx, event, object, change, err)
}

// SettleAudit keeps the frame from recording a request, and returns the route's event. It is for a handler that has changed nothing,
// or that writes a record of another form.
func SettleAudit(ctx context.Context) (event string) {
	record := ctx.Value(recordKey{}).(*pendingRecord)
	record.settled = true
	return record.event
}
