package metadata

import "github.com/atollregistry/atoll/proto"

// VisitLocalLastLogins calls visit with the newest record of each subject in this node's state. Below the level of logins there is none.
// visit runs in a transaction, and must not wait. Errors: ErrCorrupt, ErrClosed.
func (s *Store) VisitLocalLastLogins(visit func(*proto.LoginRecord)) error {
	if s.Level() < loginsLevel {
		return nil
	}
	return s.machine.view(func(v view) error {
		var newest *proto.LoginRecord // of the subject whose records are being read: they are next to each other
		err := scanRecords(v, bucketLogins, span{}, func(_ []byte, login *proto.LoginRecord) error {
			switch {
			case newest == nil:
			case newest.GetSubject() != login.GetSubject():
				visit(newest)
			case newest.GetRecordedUnixMs() > login.GetRecordedUnixMs():
				return nil
			}
			newest = login
			return nil
		})
		if err == nil && newest != nil {
			visit(newest)
		}
		return err
	})
}
