package metadata

import "github.com/atollregistry/atoll/proto"

// VisitLocalLastLogins calls visit with the newest record of each subject in this node's state.
// visit runs in a transaction, and must not wait. Errors: ErrCorrupt, ErrClosed.
func (s *Store) VisitLocalLastLogins(visit func(*proto.LoginRecord)) error {
	var newest *proto.LoginRecord // of the subject whose records are being read: they are next to each other
	err := s.visitRecords(bucketLogins, func(_ string, login *proto.LoginRecord) {
		switch {
		case newest == nil:
		case newest.GetSubject() != login.GetSubject():
			visit(newest)
		case newest.GetRecordedUnixMs() > login.GetRecordedUnixMs():
			return
		}
		newest = login
	})
	if err == nil && newest != nil {
		visit(newest)
	}
	return err
}
