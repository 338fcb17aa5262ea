package standby

import (
	"context"
	"fmt"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// The kinds of records that a rescue treats apart.
const (
	kindTags      = "tags"
	kindManifests = "manifests"
	kindHistory   = "deleted-manifests"
	kindProjects  = "projects"
	kindAccounts  = "accounts"
	kindPolicy    = "policy"
	kindRulings   = "rulings"
	kindTokens    = "standby-tokens"
)

// ruleKinds are the rules that a survey compares. Those that can hold back the rescue of an image come first.
var ruleKinds = func() []string {
	first := []string{kindRulings, kindPolicy, kindProjects}
	isFirst := func(kind string) bool { return slices.Contains(first, kind) }
	return slices.Concat(first, slices.DeleteFunc(metadata.SurveyedRules(), isFirst))
}()

// listedKinds is the order of lists, in which a tag stands for its image.
var listedKinds = slices.Concat(ruleKinds, []string{kindTags, kindManifests, kindHistory})

// recordsAtOnce bounds those that one request asks about.
const recordsAtOnce = 1024

// survey compares this site's records with the primary's, and passes on those that the primary never got. It changes neither site.
func (s *Site) survey(ctx context.Context, to *proto.SitePartner, found func([]*proto.StrandedRecord) error) error {
	if err := s.Store.AwaitVerified(ctx); err != nil {
		return err
	}
	primary, err := s.connect(to)
	if err != nil {
		return err
	}
	defer primary.close()
	answer, err := primary.ask(ctx, &proto.SiteRequest{From: s.greeting(nil)})
	if err != nil {
		return err
	}
	parted := s.partedFrom(answer.GetFrom())
	for _, kind := range listedKinds {
		for after, more := []byte(nil), true; more; more = len(after) > 0 {
			var keys []*proto.FollowedKey
			if keys, after, err = s.nextDifferences(ctx, primary, kind, after); err != nil {
				return err
			}
			records, err := s.strandedAmong(ctx, primary, keys)
			records = slices.DeleteFunc(records, isBeyondSurvey)
			for _, record := range records {
				record.PartedUnixMs = parted
			}
			if err == nil && len(records) > 0 {
				err = found(records)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// partedFrom returns the time up to which a primary has only what this site has seen. That is its promotion, if it has taken over from
// this site's last epoch, and this site remembers what it has sent there. Otherwise the time is unknown, and 0.
func (s *Site) partedFrom(primary *proto.SiteGreeting) int64 {
	promotion := primary.GetPromotion()
	isSuccessor := promotion.GetOldCluster() == s.Store.ClusterID() && primary.GetEpoch() == s.Store.LocalSite().GetNextEpoch()
	remembers := promotion.GetOldIndex() > 0 && promotion.GetOldIndex() <= s.reportOf(primary.GetCluster()).GetServedIndex()
	if !isSuccessor || !remembers {
		return 0
	}
	return promotion.GetUnixMs()
}

// isBeyondSurvey is true for all of history but deletions for good, and for all of tokens but revocations.
func isBeyondSurvey(record *proto.StrandedRecord) bool {
	kind := record.GetKey().GetKind()
	return kind == kindHistory && !record.GetForever() || kind == kindTokens && !record.GetRemoved()
}

func (s *Site) nextDifferences(ctx context.Context, primary *partner, kind string, after []byte) (keys []*proto.FollowedKey, to []byte, _ error) {
	ranges, err := s.Store.LocalRangeHashes(kind, after)
	if err != nil {
		return nil, nil, err
	}
	answer, err := primary.ask(ctx, &proto.SiteRequest{From: s.greeting(nil), Records: &proto.RecordsQuery{Compare: ranges}, OnlyCompares: true})
	for _, listing := range answer.GetRecords().GetListings() {
		lacking, extra, err := s.Store.LocalDifference(kind, listing)
		if err != nil {
			return nil, nil, err
		}
		keys = slices.Concat(keys, lacking, extra)
	}
	slices.SortFunc(keys, func(a, b *proto.FollowedKey) int { return slices.Compare(a.GetKey(), b.GetKey()) })
	return keys, answer.GetRecords().GetComparedTo(), err
}

// strandedAmong returns the records that differ because the primary never got this site's value.
func (s *Site) strandedAmong(ctx context.Context, primary *partner, keys []*proto.FollowedKey) (stranded []*proto.StrandedRecord, _ error) {
	for some := range slices.Chunk(keys, recordsAtOnce) {
		records, err := s.Store.DescribeOwn(ctx, some)
		if err != nil {
			return nil, err
		}
		fates, err := s.askFates(ctx, primary, records)
		if err != nil {
			return nil, err
		}
		for i, record := range records {
			if fates[i].GetExists() {
				record.Project = nil // Only an operator can join two values.
			} else {
				record.Grants = nil
			}
			if fates[i].GetImageDeleted() && record.GetKey().GetKind() == kindTags { // The tag is only named, and the image stays deleted.
				record.Keeps = nil
				record.Reported = true
				fates[i].ImageDeleted = false
			}
			if isStranded(record, fates[i]) {
				stranded = append(stranded, record)
			}
		}
	}
	return stranded, nil
}

// isStranded judges a record that differs. The trail proves that a rule or a deletion has arrived, but it runs ahead of images.
func isStranded(record *proto.StrandedRecord, fate *proto.RecordFate) bool {
	switch {
	case isSettled(fate):
		return false
	case isImage(record):
		return true
	case record.GetUnixMs() == 0: // This site has not changed it for as long as its trail reaches.
		return !fate.GetExists()
	}
	return !fate.GetOnTrail()
}

func isImage(record *proto.StrandedRecord) bool {
	return len(record.GetKeeps()) > 0 || record.GetKey().GetKind() == kindHistory && !record.GetRemoved()
}

// isSettled reports whether the primary has got a stranded record, or has deleted it.
func isSettled(fate *proto.RecordFate) bool {
	return fate.GetSame() || fate.GetDeleted() || fate.GetImageDeleted()
}

// askFates returns one for each record.
func (s *Site) askFates(ctx context.Context, primary receiver, records []*proto.StrandedRecord) ([]*proto.RecordFate, error) {
	if len(records) == 0 {
		return nil, nil
	}
	request := pb.CloneOf(&proto.SiteRequest{From: s.greeting(nil), Stranded: records})
	for _, record := range request.GetStranded() {
		record.Grants = nil // They can be large, and decide no fate.
	}
	answer, err := primary.ask(ctx, request)
	if err != nil {
		return nil, err
	}
	fates := answer.GetFates()
	if len(fates) != len(records) {
		return nil, fmt.Errorf("the primary has answered for %d of %d records", len(fates), len(records))
	}
	return fates, nil
}
