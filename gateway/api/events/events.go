// Package events is the part of the API that tells what has happened to repositories, images and tags.
package events

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Event is one acknowledged change.
type Event struct {
	Cursor     string         `json:"cursor" doc:"The event's place in the feed. Pass it as after to get the events that follow."`
	Time       time.Time      `json:"time"`
	Action     string         `json:"action" doc:"repository_created, repository_deleted, manifest_pushed, manifest_deleted, manifest_expired, manifest_admitted, blob_mounted, layer_not_examined, tag_moved, tag_deleted, vulnerabilities_found, image_broken, image_withdrawn, ban_added, ban_removed, exception_added, exception_removed, signer_changed or signer_deleted." example:"tag_moved"`
	Repository string         `json:"repository"`
	Tag        string         `json:"tag,omitempty"`
	OldDigest  string         `json:"old_digest,omitempty" doc:"What the tag pointed at, or the manifest that went. A new tag has none."`
	NewDigest  string         `json:"new_digest,omitempty" doc:"What the tag points at now, or the new manifest or blob."`
	Account    string         `json:"account,omitempty" doc:"Who did it, as in user:ann. Absent if the cluster did it automatically." example:"user:ann"`
	Cause      string         `json:"cause,omitempty" doc:"restore, retention, or repository for what went with its repository."`
	Layer      *FailedLayer   `json:"layer,omitempty" doc:"With layer_not_examined."`
	Findings   *NewFindings   `json:"findings,omitempty" doc:"With vulnerabilities_found: what is new in the image new_digest."`
	Loss       *LostLayer     `json:"loss,omitempty" doc:"With image_broken: what the image new_digest lacks."`
	Ruling     *ChangedRuling `json:"ruling,omitempty" doc:"The ban or exception that was added or removed."`
	Signer     string         `json:"signer,omitempty" doc:"The name of the signer that was added, changed or deleted."`
}

// NewFindings sums up what a feed of advisories has found in an image, and the feed before it had not.
type NewFindings struct {
	Count    uint32    `json:"count" doc:"The number of new vulnerabilities."`
	IDs      []string  `json:"ids" doc:"The most severe of them."`
	Severity string    `json:"severity" doc:"The highest severity."`
	Tags     []string  `json:"tags,omitempty" doc:"Some of the image's tags."`
	FeedDate time.Time `json:"feed_date"`
	Running  []string  `json:"running,omitempty" doc:"Some of the places where the image runs."`
}

func findingsOf(f *proto.NewFindings) *NewFindings {
	if f == nil {
		return nil
	}
	return &NewFindings{f.GetCount(), f.GetIds(), f.GetSeverity(), f.GetTags(), time.UnixMilli(f.GetFeedDateUnixMs()).UTC(), f.GetRunning()}
}

// WithActions has a request say what must have happened.
type WithActions struct {
	Action []string `query:"action,explode" enum:"repository_created,repository_deleted,manifest_pushed,manifest_deleted,manifest_expired,manifest_admitted,blob_mounted,layer_not_examined,tag_moved,tag_deleted,vulnerabilities_found,image_broken,image_withdrawn,ban_added,ban_removed,exception_added,exception_removed,signer_changed,signer_deleted" doc:"Only events with this action. There can be several. vulnerabilities_found, layer_not_examined, image_broken, image_withdrawn and those of bans, exceptions and signers are sent only if they are named here."`
}

func (w WithActions) wants(change metadata.RecordedChange) bool {
	if len(w.Action) == 0 { // Those who name none expect only changes of content.
		return metadata.TrustTopic(change.Change) == "" && change.GetAction() != proto.ChangeAction_CHANGE_ACTION_VULNERABILITIES_FOUND &&
			change.GetAction() != proto.ChangeAction_CHANGE_ACTION_LAYER_NOT_EXAMINED && change.GetAction() != proto.ChangeAction_CHANGE_ACTION_IMAGE_BROKEN &&
			change.GetAction() != proto.ChangeAction_CHANGE_ACTION_IMAGE_WITHDRAWN
	}
	return slices.Contains(w.Action, actionName(change.GetAction()))
}

// Events tells what has happened.
type Events struct {
	api    *api.API
	store  *metadata.Store
	places *share.Pool
	cache  changeCache
	// beat is the constant, less in tests.
	beat time.Duration
	// ending is over when the node begins to stop.
	ending context.Context
	end    context.CancelFunc
}

// The routes about events.
var (
	ListChanges = api.Op[ListChangesInput, api.List[Event]]{ID: "listChanges", Method: "GET", Path: "/changes", Needs: api.NeedsRights,
		On: api.May(policy.Pull, "repository"),
		Summary: "What has changed, the newest first, in repositories that you may pull from. A page may have fewer entries than its limit, or " +
			"none, and yet a next one."}
	ReadEvents = api.Op[ReadEventsInput, Event]{ID: "readEvents", Method: "GET", Path: "/events", Needs: api.NeedsRights,
		On: api.PullOrFiltered("repository"),
		Summary: "All events in repositories that you may pull from, the oldest first, as JSON lines, or as server-sent events if you accept " +
			"text/event-stream. A line with only a cursor gives your position in the feed. A line with a status says why the response " +
			"ends."}
	ListLog = api.Op[ListLogInput, api.List[LogEntry]]{ID: "listLog", Method: "GET", Path: "/log", Needs: api.NeedsRights,
		On: api.May(policy.Pull, "repository").And(api.Require("project", knowsProject)),
		Summary: "What people, retention and collection have changed, the newest first: in repositories that you may pull from, in projects " +
			"that you own, and in the cluster if you operate it. A page may be short, and yet have a next one."}
	ListActivity = api.Op[ListActivityInput, api.List[Activity]]{ID: "listActivity", Method: "GET", Path: "/activity",
		Needs: api.NeedsRights, On: api.May(policy.Pull, "repository").And(api.Require("project", knowsProject)),
		Summary: "The log as people would tell it, the newest first: one entry for a push or a deletion, with what you can undo of it. A page " +
			"may be short, and yet have a next one."}
)

// Register adds the routes to the API.
func Register(a *api.API, store *metadata.Store) *Events {
	e := &Events{api: a, store: store, beat: beat, places: share.NewPool("readers of events", MaxReaders)}
	e.ending, e.end = context.WithCancel(context.Background())
	g := api.Group{API: a, Store: store}
	ListChanges.HandlePointer(g, g.Searching(e.listChanges))
	ReadEvents.HandleResponse(g, e.readFeed)
	ListLog.Handle(g, g.Searching(e.listLog))
	ListActivity.Handle(g, g.Searching(e.listActivity))
	return e
}

// End has all followers end, after what they can have by now: they go on at another node.
func (e *Events) End() { e.end() }

// Readers returns how many read the feed at the moment.
func (e *Events) Readers() int {
	taken, _ := e.places.Load()
	return int(taken)
}

// hidesPlaces reports whether a change says where an image runs, and the caller may not know.
func (e *Events) hidesPlaces(ctx context.Context, change metadata.RecordedChange) bool {
	return len(change.GetFindings().GetRunning()) > 0 && !e.api.SeesPlaces(ctx, change.GetRepository())
}

// eventFor is eventOf for the caller.
func (e *Events) eventFor(ctx context.Context, change metadata.RecordedChange) Event {
	event := e.eventOf(change)
	if e.hidesPlaces(ctx, change) {
		event.Findings.Running = nil
	}
	return event
}

func (e *Events) eventOf(change metadata.RecordedChange) Event {
	return Event{
		Cursor: formatCursor(e.store.ClusterID(), change.Place), Time: time.UnixMilli(change.GetTimeUnixMs()).UTC(), Action: actionName(change.GetAction()),
		Repository: change.GetRepository(), Tag: change.GetTag(), OldDigest: change.GetOldDigest(), NewDigest: change.GetNewDigest(), Account: change.GetAccount(),
		Cause: causeName(change.GetCause()), Findings: findingsOf(change.GetFindings()), Layer: failedLayerOf(change.Change),
		Ruling: rulingOf(change.Change), Signer: signerOf(change.Change), Loss: lostLayerOf(change.Change),
	}
}

// actionName is the action's name in the API: tag_moved for CHANGE_ACTION_TAG_MOVED.
func actionName(action proto.ChangeAction) string {
	return strings.ToLower(strings.TrimPrefix(action.String(), "CHANGE_ACTION_"))
}

func causeName(cause proto.ChangeCause) string {
	if cause == proto.ChangeCause_CHANGE_CAUSE_UNSPECIFIED {
		return ""
	}
	return strings.ToLower(strings.TrimPrefix(cause.String(), "CHANGE_CAUSE_"))
}
